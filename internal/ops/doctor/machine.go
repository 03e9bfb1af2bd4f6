package doctor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/ops/shell"
	"github.com/logmesh/logmesh/p2p"
)

// These are the requirements for a disk. A write waits for a sync on a majority of the
// voters.
const (
	freeLow   = 5 << 30 // bytes; less is a warning
	freeNone  = 1 << 30 // less is a fault: the node may stop within minutes
	syncSlow  = 20 * time.Millisecond
	syncDead  = 200 * time.Millisecond
	syncTimes = 15
	syncSize  = 4 << 10
)

func (s *Subject) directory(f *findings) {
	const check = "data directory"
	info, err := os.Stat(s.Data)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.warn(check, "nothing, if the node was never started there; else name its directory with --data DIR", "%s does not exist", s.Data)
	case err != nil:
		f.fault(check, "name another with --data DIR, or mend the path", "%v", err)
	case !info.IsDir():
		f.fault(check, "name a directory with --data DIR", "%s is no directory", s.Data)
	case info.Mode().Perm()&0o022 != 0:
		f.warn(check, "chmod 700 "+shell.Path(s.Data), "others may write to %s (mode %04o)", s.Data, info.Mode().Perm())
	default:
		f.ok(check, "%s", s.Data)
	}
}

func (s *Subject) disk(f *findings) {
	if info, err := os.Stat(s.Data); err != nil || !info.IsDir() {
		return // another check has reported it
	}
	const space, sync = "disk space", "disk sync"
	free, total, err := s.Probes.Free(s.Data)
	mend := "free some, move the data directory to a larger disk, or replace the node by one that has more"
	switch {
	case err != nil:
		f.warn(space, "look with `df "+shell.Path(s.Data)+"`", "not known: %v", err)
	case free < freeNone:
		f.fault(space, mend, "%s free of %s: the node stops when it is full", gigabytes(free), gigabytes(total))
	case free < freeLow:
		f.warn(space, mend, "%s free of %s", gigabytes(free), gigabytes(total))
	default:
		f.ok(space, "%s free of %s", gigabytes(free), gigabytes(total))
	}
	took, err := s.Probes.Sync(s.Data)
	mend = "each write waits for it: use a disk with a power-safe cache, or find out what else writes to this one"
	switch {
	case err != nil:
		f.fault(sync,
			"the user of the node must be able to write there: check owner and mode, and whether the disk is mounted read-only",
			"a file in %s cannot be written and synced: %v", s.Data, err)
	case took >= syncDead:
		f.fault(sync, mend, "a sync takes %v", took.Round(time.Millisecond))
	case took >= syncSlow:
		f.warn(sync, mend, "a sync takes %v", took.Round(time.Millisecond))
	default:
		f.ok(sync, "a sync takes %v", took.Round(10*time.Microsecond))
	}
}

func gigabytes(n uint64) string { return fmt.Sprintf("%.1f GB", float64(n)/1e9) }

// syncTime returns the median duration of a synced append of one page.
func syncTime(dir string) (took time.Duration, err error) {
	file, err := os.CreateTemp(dir, "doctor.*")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(file.Name())) }()
	page := make([]byte, syncSize)
	times := make([]time.Duration, syncTimes)
	for i := range times {
		start := time.Now()
		if _, err := file.Write(page); err != nil {
			return 0, err
		}
		if err := file.Sync(); err != nil {
			return 0, err
		}
		times[i] = time.Since(start)
	}
	slices.Sort(times)
	return times[len(times)/2], nil
}

// A process needs an open file for each connection, and up to a thousand for tables.
const (
	filesFew  = 4096
	filesNone = 256
)

func (s *Subject) files(f *findings) {
	const check = "file limit"
	soft, err := s.Probes.Files()
	mend := "raise it where the node is started: `ulimit -n 65536`, or LimitNOFILE=65536 in its unit"
	switch {
	case err != nil:
		f.warn(check, "look with `ulimit -n`", "not known: %v", err)
	case soft < filesNone:
		f.fault(check, mend, "a process may have %d files open: too few for the ledger and some peers", soft)
	case soft < filesFew:
		f.warn(check, mend, "a process may have %d files open: a busy node needs %d", soft, filesFew)
	default:
		f.ok(check, "a process may have %d files open", soft)
	}
}

func (s *Subject) key(ctx context.Context, f *findings) {
	const check = "group key"
	switch {
	case s.KeyFile == "":
	case errors.Is(s.Key, fs.ErrNotExist) && s.joining(ctx): // it has the key from a ticket or another file
	case errors.Is(s.Key, fs.ErrNotExist):
		f.warn(check, "nothing, if the node is started with --group-key FILE; else copy the group's key there, mode 0600", "%s is missing", s.KeyFile)
	case s.Key != nil:
		f.fault(check, "copy the group's key there again; only its owner may read it: chmod 600 "+shell.Path(s.KeyFile), "%v", s.Key)
	default:
		f.ok(check, "%s", s.KeyFile)
	}
}

// joining reports whether the node runs, and says that it is joining its group.
func (s *Subject) joining(ctx context.Context) bool {
	if s.Node == nil {
		return false
	}
	st, err := s.Node.Status(ctx)
	return err == nil && st.Phase == logmesh.PhaseJoining
}

// stored checks whether this program can read the groups of a stopped node.
func (s *Subject) stored(f *findings) {
	if s.Running || s.Node != nil {
		return
	}
	if err := groupdir.CheckFormats(s.Data); err != nil {
		f.fault("stored format", "start the program that wrote it; docs/upgrading.md#go-back", "%v", err)
	}
}

func (s *Subject) process(f *findings) {
	const check = "process"
	switch {
	case s.Node != nil:
		f.ok(check, "the node answers at %s", s.API)
	case s.Running:
		f.fault(check, "look at its log; it may still open its ledger; if it hangs, end it and start it again",
			"a process holds %s, but its API does not answer: %v", s.Data, s.Silent)
	case s.Stale:
		f.fault(check, "start it again with `logmesh run --data "+shell.Quote(s.Data)+"`; look at its log for why it ended",
			"no node runs in %s: the last one ended without stopping", s.Data)
	case s.Data != "":
		f.warn(check, "start it with `logmesh run --data "+shell.Quote(s.Data)+"`; only `logmesh log verify` looks for damage in its files; "+
			"if the directory belongs to a program with package admin, examine that with --node ADDRESS", "no node runs in %s", s.Data)
	default:
		f.fault(check, "say where its API is with --node ADDRESS, or where its directory is with --data DIR", "no node answers: %v", s.Silent)
	}
}

// relayProcess reports whether a relay runs. A relay has no group key, and no API that tells more.
func (s *Subject) relayProcess(f *findings) {
	const check = "process"
	if s.Running {
		f.ok(check, "%s is the directory of a relay, and a process holds it; `logmesh doctor` on a node says whether the relay serves it", s.Data)
		return
	}
	f.warn(check, "start it with `logmesh relay --data "+shell.Quote(s.Data)+"`", "%s is the directory of a relay, and no process holds it", s.Data)
}

const dialTime = 2 * time.Second

// ports checks whether a running node can be reached on its listen addresses. If the
// node does not run, it checks whether the ports are free.
func (s *Subject) ports(ctx context.Context, f *findings) {
	const check = "port"
	if socket, ok := strings.CutPrefix(s.API, "unix:"); ok && s.Node != nil && len(s.Listen) > 0 && s.Probes.OtherNetwork(ctx, socket) {
		f.ok(check, "not tried: the node runs in another network namespace, as in a container")
		return
	}
	for _, text := range s.Listen {
		network, addr, err := p2p.Endpoint(text)
		switch {
		case err != nil:
			f.fault(check, "an address is a multiaddr, as in /ip4/0.0.0.0/tcp/4001", "%v", err)
		case s.Node != nil && network == "tcp":
			s.checkOpenPort(ctx, f, text, addr)
		case s.Node == nil && !s.Running:
			checkFreePort(f, text, network, addr)
		}
	}
}

func (s *Subject) checkOpenPort(ctx context.Context, f *findings, text, addr string) {
	if err := s.Probes.Dial(ctx, "tcp", addr); err != nil {
		f.fault("port", "a firewall, or another machine's address: check --listen, and that the port is open",
			"the node says that it listens on %s, but nobody answers there: %v", text, err)
		return
	}
	f.ok("port", "%s answers", text)
}

func checkFreePort(f *findings, text, network, addr string) {
	err := bindable(network, addr)
	switch {
	case err == nil:
		f.ok("port", "%s is free", text)
	case strings.Contains(err.Error(), "in use"):
		f.warn("port",
			"end the process that has it (`ss -ltnup` names it); else the node will be found at another port, or must be given one with --listen",
			"%s, where this node was reached, is taken by another process", text)
	default:
		f.fault("port", "name an address of this machine with --listen", "%s cannot be listened on: %v", text, err)
	}
}

// bindable tries whether a process could listen now at host:port; network is tcp or
// udp.
func bindable(network, addr string) error {
	var l io.Closer
	var err error
	if network == "tcp" {
		l, err = net.Listen("tcp", addr)
	} else {
		l, err = net.ListenPacket("udp", addr)
	}
	if err != nil {
		return err
	}
	return l.Close()
}

func dial(ctx context.Context, network, addr string) error {
	c, err := (&net.Dialer{Timeout: dialTime}).DialContext(ctx, network, addr)
	if err != nil {
		return err
	}
	return c.Close()
}
