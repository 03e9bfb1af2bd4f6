package cli

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/engine/database"
	"github.com/logmesh/logmesh/internal/engine/datadir"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/doctor"
	"github.com/logmesh/logmesh/internal/ops/support"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/status"
)

func (a *app) doctorCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check a node for common faults, and name the remedies",
		Long: `Check a node for common faults. The command examines its directory and key, the free space and sync
time of its disk, the limit of open files, its ports, and the token and certificate of its API. If the node
runs, it also examines the group: alerts, disconnected members, relays, and the versions and clocks of the peers.
Each line is ok, a warning or a fault, with the remedy.

The exit status is 0 without a fault, 1 with one, and 2 for wrong use.`,
		Example: `  logmesh doctor
  logmesh doctor --data node2
  logmesh doctor --node 127.0.0.1:6171 --json`,
		Args: exactArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.doctor(cmd.Context())
		},
	}
	a.withSettings(cmd, forClient)
	return a.jsonFlag(cmd, "print JSON: a list of findings")
}

func (a *app) doctor(ctx context.Context) error {
	ctx, cancel := a.limit(ctx)
	defer cancel()
	subject, closeNode, err := a.subject(ctx)
	if err != nil {
		return err
	}
	defer closeNode()
	found := doctor.Examine(ctx, subject)
	for i := range found {
		found[i].Text, found[i].Mend = a.secrets.Text(found[i].Text), a.secrets.Text(found[i].Mend)
	}
	if a.json {
		err = a.printJSON(found)
	} else {
		err = writeFindings(a.out, found)
	}
	if err == nil && slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Level == doctor.Fault }) {
		return silentError{errors.New("there are faults")}
	}
	return err
}

func writeFindings(w io.Writer, found []doctor.Finding) error {
	wide := 0
	for _, f := range found {
		wide = max(wide, len(f.Check))
	}
	for _, f := range found {
		_, err := fmt.Fprintf(w, "%-7s  %-*s  %s\n", f.Level, wide, f.Check, f.Text)
		if err == nil && f.Mend != "" {
			_, err = fmt.Fprintf(w, "%7s  %*s  mend: %s\n", "", wide, "", f.Mend)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// subject returns the node that the flags name, with its available parts. With
// --node alone, the node may be on another machine, so only its API is available.
func (a *app) subject(ctx context.Context) (s doctor.Subject, closeNode func(), err error) {
	s.Version, s.Probes = p2p.Agent(), doctor.Machine
	if a.node == "" || a.data != "" {
		if s.Data, err = a.nodeData(); err != nil {
			return s, nil, err
		}
		readDirectory(&s)
	}
	if a.node != "" {
		s.API = a.node
	}
	if s.API == "" {
		s.Silent = errors.New("it is not known where its API is")
		return s, func() {}, nil
	}
	c, err := a.clientOf(s.API)
	if err != nil {
		return s, nil, err
	}
	s.API = c.Addr() // without a password
	if _, s.Silent = c.Status(ctx); s.Silent == nil {
		s.Node = c
	}
	return s, c.Close, nil
}

// readDirectory reads the facts about a node from its data directory.
func readDirectory(s *doctor.Subject) {
	s.KeyFile = filepath.Join(s.Data, keyFileName)
	_, s.Key = readKeyFile(s.KeyFile)
	free, err := probeLock(filepath.Join(s.Data, lockFileName))
	s.Running = err == nil && !free
	s.Relay = !groupdir.HasGroups(s.Data) && (exists(filepath.Join(s.Data, passFileName)) || len(readLastStart(s.Data).Settings["pass-file"]) > 0)
	s.Listen = datadir.Listened(s.Data)
	s.Guard = readGuard(s.Data)
	if dir, err := ledgerDir(s.Data, ""); err == nil && !s.Running {
		if st, err := ledger.Stat(database.Unlocked(vfs.Default), dir); err == nil { // a node may start meanwhile
			s.Stored = st
		}
	}
	file, err := api.ReadNodeFile(s.Data)
	switch {
	case err == nil && s.Running:
		s.API = file.API
	case !errors.Is(err, fs.ErrNotExist):
		s.Stale = true
	}
}

// readGuard reads the files with which the last start in a directory guarded its API.
func readGuard(data string) (g doctor.Guard) {
	dir, err := filepath.Abs(data)
	last, restart := readLastStart(dir), &app{err: io.Discard}
	if g.Err = errors.Join(err, last.damage, restart.table().Recall(last.Settings, dir, true)); g.Err != nil {
		return g
	}
	p := plan{flags: restart.flags}
	if g.Err = restart.planGuard(&p); p.certificate != nil {
		pair, err := tls.LoadX509KeyPair(p.flags.httpCert, p.flags.httpKey)
		g.CertFile, g.Cert, g.Err = p.flags.httpCert, pair.Leaf, errors.Join(g.Err, err)
	}
	return g
}

func (a *app) supportCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "support [FILE]",
		Short: "Write an archive for a bug report",
		Long: `Write an archive (tar, gzip) for the analysis of a problem. It has the node's status, members, peers,
catch-ups and metrics, its newest log records and goroutines, its settings, the findings of doctor,
and the names and sizes of its files. The command also works if the node does not answer. README.txt
in the archive lists the files, and the data that was not available.

The archive has no group key, API tokens or tickets, no keys and values of the map, and no entries of
the log. It does have the addresses of peers. Check the archive before you send it to others.

The default of FILE is logmesh-support-TIME.tar.gz. Existing files are not overwritten. - is standard
output.`,
		Example: `  logmesh support
  logmesh support --data node2 node2.tar.gz
  logmesh support --node 127.0.0.1:6171 - | tar tz`,
		Args: optionalArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			file := time.Now().UTC().Format("logmesh-support-20060102-150405.tar.gz")
			if len(args) == 1 {
				file = args[0]
			}
			return a.support(cmd.Context(), file)
		},
	}
	a.withSettings(cmd, forClient)
	return cmd
}

func (a *app) support(ctx context.Context, file string) error {
	ctx, cancel := a.limit(ctx)
	defer cancel()
	if file == "-" {
		return a.supportTo(ctx, a.out)
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return hinted(fmt.Errorf("%s exists already and is not overwritten", file), "name another file")
	}
	if err != nil {
		return err
	}
	if err := errors.Join(a.supportTo(ctx, f), f.Close()); err != nil {
		return errors.Join(err, os.Remove(file))
	}
	a.say("wrote %s: without keys, tokens and tickets, but with addresses; look before you send it to anybody", file)
	return nil
}

func (a *app) supportTo(ctx context.Context, w io.Writer) error {
	subject, closeNode, err := a.subject(ctx)
	if err != nil {
		return err
	}
	defer closeNode()
	a.learnSecrets(subject)
	archive := support.New(w, "logmesh-support", time.Now(), a.secrets.Text)
	node, _ := subject.Node.(*api.Client)
	list, listErr := listing(subject.Data)
	settings, settingsErr := settingsOf(ctx, subject.Data)
	return errors.Join(
		askAll(ctx, archive, node, subject.Silent),
		archive.Add("doctor.json", doctor.Examine(ctx, subject), nil),
		archive.Add("machine.json", machine(), nil),
		archive.Add("files.txt", list, listErr),
		archive.Add("settings.json", settings, settingsErr),
		archive.Close(),
	)
}

// askAll adds the answers of the node. If node is nil, silent is the reason why
// there are none.
func askAll(ctx context.Context, to *support.Archive, node *api.Client, silent error) error {
	var inside api.Support
	var insideErr error
	if node != nil {
		inside, insideErr = node.Support(ctx)
	}
	var wrote []error
	for _, file := range []struct {
		name string
		ask  func() (any, error)
	}{
		{"status.json", func() (any, error) { return node.Status(ctx) }},
		{"members.json", func() (any, error) { return node.Members(ctx) }},
		{"peers.json", func() (any, error) { return node.Peers(ctx) }},
		{"sync.json", func() (any, error) { return node.Sync(ctx, status.MinCells) }},
		{"metrics.txt", func() (any, error) { return node.Text(ctx, "/metrics") }},
		{"log.txt", func() (any, error) { return []byte(inside.Log), insideErr }},
		{"goroutines.txt", func() (any, error) { return []byte(inside.Goroutines), insideErr }},
	} {
		var content any
		err := silent
		if node != nil {
			content, err = file.ask()
		}
		wrote = append(wrote, to.Add(file.name, content, err))
	}
	return errors.Join(wrote...)
}

// learnSecrets adds the secrets that this machine has of the node to a.secrets.
func (a *app) learnSecrets(s doctor.Subject) {
	keys, _ := readKeyFile(s.KeyFile) // it may not be there
	for _, key := range keys {
		a.secrets.Add(key)
	}
	if token, err := api.ReadToken(cmp.Or(a.tokenFile, a.runAt(cmp.Or(a.node, s.API)).Token)); err == nil {
		a.secrets.Add([]byte(token))
	}
}

// settingsOf returns the output of `config show` for a node in dir.
func settingsOf(ctx context.Context, dir string) ([]byte, error) {
	args := []string{"config", "show", "--json"}
	if dir != "" {
		args = append(args, "--data", dir)
	}
	var out bytes.Buffer
	other := (&app{in: bytes.NewReader(nil), out: &out, err: io.Discard}).root()
	other.SetArgs(args)
	other.SetOut(&out)
	other.SetErr(io.Discard)
	err := other.ExecuteContext(ctx)
	return out.Bytes(), err
}

// machineInfo describes the program and the machine on which the archive is made.
type machineInfo struct {
	Build  buildInfo `json:"build"`
	Agent  string    `json:"agent"`
	CPUs   int       `json:"cpus"`
	Limits string    `json:"limits,omitempty"` // of a new process, if the system reports them
	Memory string    `json:"memory,omitempty"`
}

func machine() machineInfo {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			return "" // not Linux
		}
		return string(text)
	}
	memory, _, _ := strings.Cut(read("/proc/meminfo"), "Buffers:")
	return machineInfo{
		Build: readBuildInfo(), Agent: p2p.Agent(), CPUs: runtime.NumCPU(), Limits: read("/proc/self/limits"), Memory: memory,
	}
}

// listing returns the names, sizes and times of the files in a data directory.
func listing(dir string) ([]byte, error) {
	if dir == "" {
		return nil, errors.New("only the node's API was named: --data names its directory")
	}
	var out bytes.Buffer
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the ledger may have deleted the file meanwhile
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(&out, "%v %12d %s %s\n", info.Mode(), info.Size(), info.ModTime().UTC().Format(time.RFC3339), strings.TrimPrefix(path, dir))
		return nil
	})
	return out.Bytes(), err
}
