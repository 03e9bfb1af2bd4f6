package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/dht"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/internal/ops/config"
	"github.com/logmesh/logmesh/internal/ops/secret"
	"github.com/logmesh/logmesh/p2p"
)

// checkJoin checks a value of --join: a ticket or a member's address.
func checkJoin(s string) error {
	err := checkPeer(s)
	if info, statErr := os.Stat(s); err != nil && statErr == nil && !info.IsDir() {
		return hinted(errors.New("it is the name of a file"), "give a file with --join-file")
	}
	return err
}

// checkPeer checks a ticket or a member's address.
func checkPeer(s string) error {
	if !logmesh.IsTicket(s) {
		if err := p2p.CheckPeer(s); err != nil {
			return hinted(err, "give a multiaddr, as in /dns4/node1.example.org/tcp/4001, or what `logmesh ticket` prints on a member")
		}
		return nil
	}
	t, err := logmesh.ParseTicket(s)
	if err != nil {
		return hinted(err, "copy the whole line that `logmesh ticket` prints")
	}
	for _, peer := range t.Peers {
		if _, err := p2p.ParsePeer(peer); err != nil {
			return fmt.Errorf("in the ticket: %w", err)
		}
	}
	return nil
}

// checkDHT checks a value of --dht.
func checkDHT(s string) error {
	if logmesh.IsTicket(s) {
		return hinted(errors.New("it is a ticket"), "give a ticket with --join")
	}
	if _, err := dht.New(dht.Config{Entries: []string{s}}); err != nil {
		return hinted(err, "give the multiaddr of a node of the DHT, as in /dns4/dht.example.org/tcp/4001 or /dnsaddr/dht.example.org")
	}
	return nil
}

// planDHT gives the node the DHT of --dht.
func (p *plan) planDHT() error {
	if len(p.flags.dht) == 0 {
		return nil
	}
	client, err := dht.New(dht.Config{Entries: p.flags.dht})
	if err != nil {
		return usagef("--dht: %v", err)
	}
	p.node.DHT = client
	return nil
}

// newKeyDHT is the DHT of a start that has made the group key. The first search could find nobody, so the founding
// does not wait for one.
type newKeyDHT struct {
	logmesh.DHT
	searched atomic.Bool
}

// Find implements logmesh.DHT.
func (d *newKeyDHT) Find(ctx context.Context, secret []byte) ([]string, error) {
	if !d.searched.Swap(true) {
		return nil, nil
	}
	return d.DHT.Find(ctx, secret)
}

// isSecretTicket reports whether s is a ticket with the group key or an invitation.
func isSecretTicket(s string) bool {
	t, err := logmesh.ParseTicket(s)
	return err == nil && len(t.Key)+len(t.Secret) > 0
}

// redactJoin returns a value of --join without secrets. A wrong value may be any secret.
func redactJoin(s string) string {
	if checkPeer(s) != nil {
		return secret.Removed
	}
	if !isSecretTicket(s) {
		return s
	}
	t, _ := logmesh.ParseTicket(s) // it was checked
	t.Key, t.Invitation, t.Secret = nil, "", nil
	return t.String() + " (without its key)"
}

// maxJoinFile bounds the file of --join-file, in bytes.
const maxJoinFile = 64 << 10

// completeJoin adds the lines of --join-file to --join. A member does not need the file, so it may be deleted.
func (a *app) completeJoin() error {
	join := a.table().Lookup("join")
	if join.Origin.Source == config.FromFlag && slices.ContainsFunc(a.flags.join, isSecretTicket) {
		a.say("warning: other users see this secret ticket in the list of processes; put it in a file, and name that with --join-file")
	}
	if a.flags.joinFile == "" {
		return nil
	}
	peers, err := a.readJoinFile(a.flags.joinFile)
	if dir, _ := a.nodeData(); errors.Is(err, fs.ErrNotExist) && groupdir.HasGroups(dir) {
		a.say("warning: the file of --join-file is missing; the node goes on with the group in its directory")
		return nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		return hinted(fmt.Errorf("--join-file: %w", err), "name a file with what `logmesh ticket` prints on a member")
	}
	if err != nil {
		return fmt.Errorf("--join-file: %w", err)
	}
	if !join.Given() {
		join.Origin = a.table().Lookup("join-file").Origin // so that its addresses are remembered
	}
	a.flags.join = append(a.flags.join, peers...)
	return nil
}

// readJoinFile returns the tickets and addresses in a file, one a line. Others must not be able to read a secret ticket.
func (a *app) readJoinFile(path string) (peers []string, err error) {
	content, exposed, err := secret.ReadMaybeSecret(path, maxJoinFile)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(content, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if err := checkPeer(line); err != nil {
			a.secrets.Add([]byte(line))
			if slip := text.Slip(line); slip != nil {
				err = slip
			}
			return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
		if exposed != nil && isSecretTicket(line) {
			return nil, hinted(errors.New(exposed.What()), "%s", exposed.Mend())
		}
		peers = append(peers, line)
	}
	if len(peers) == 0 {
		return nil, hinted(fmt.Errorf("%s has no ticket and no address", path), "write into it what `logmesh ticket` prints on a member")
	}
	return peers, nil
}
