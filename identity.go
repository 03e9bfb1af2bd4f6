package logmesh

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/datadir"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/ops/admission"
	"github.com/logmesh/logmesh/internal/ops/names"
	"github.com/logmesh/logmesh/internal/ops/secret"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/p2p"
)

// NewKey is a fresh group key of 32 random bytes.
func NewKey() []byte { return randomBytes(p2p.GroupKeySize) }

func randomBytes(n int) []byte {
	b := make([]byte, n)
	fillRandom(b)
	return b
}

// fillRandom fills b from the system's source; crypto/rand.Read never fails.
func fillRandom(b []byte) { _, _ = rand.Read(b) }

const (
	identityFile = "identity.key"
	maxIdentity  = 1 << 10 // bytes in the file, which needs 65
)

// loadIdentity reads the node's seed from dir, or makes one if dir has no
// groups yet: a new identity is never put over old data.
func loadIdentity(dir string) ([]byte, error) {
	path := filepath.Join(dir, identityFile)
	if err := secret.Tighten(path); err != nil {
		return nil, fmt.Errorf("protect the node's identity: %w", err)
	}
	text, err := secret.ReadFile(path, maxIdentity)
	if errors.Is(err, fs.ErrNotExist) {
		return newIdentity(dir, path)
	}
	if err != nil {
		return nil, fmt.Errorf("read the node's identity: %w", err)
	}
	seed, err := hex.DecodeString(text)
	if err != nil || len(seed) != p2p.SeedSize {
		return nil, fmt.Errorf("%s does not hold an identity: %d hexadecimal characters are expected; put a copy back, or start with an empty directory", path, 2*p2p.SeedSize)
	}
	return seed, nil
}

func newIdentity(dir, path string) ([]byte, error) {
	if groupdir.HasGroups(dir) {
		return nil, fmt.Errorf("%s is missing, but %s holds the groups of the node it belonged to; put the file back, or start with an empty directory", path, dir)
	}
	if err := datadir.Make(dir); err != nil {
		return nil, fmt.Errorf("make the node's directory: %w", err)
	}
	seed := randomBytes(p2p.SeedSize)
	if err := secret.WriteNewFile(path, []byte(hex.EncodeToString(seed)+"\n")); err != nil {
		return nil, fmt.Errorf("write the node's identity: %w", err)
	}
	return seed, nil
}

// keyFile has the keys of a group that the node joined by a ticket or a credential. It is JSON in the node's directory.
// It is not in the group's directory, which a node loses when it joins again.
type keyFile struct {
	Keys   [][]byte `json:"keys"`   // the newest last
	Ticket string   `json:"ticket"` // the name of the key in the last ticket, which SetKeys may have replaced
}

func (f keyFile) has(key []byte) bool {
	return slices.ContainsFunc(f.Keys, func(k []byte) bool { return bytes.Equal(k, key) })
}

// maxKeyFile bounds a keyFile, in bytes.
const maxKeyFile = 4 << 10

func (n *Node) keyFilePath(group string) string {
	return filepath.Join(n.cfg.Data, "group-"+groupID(n.cfg.Network, group).String()[:16]+".keys")
}

// readKeyFile returns the keys that the node has of a group. The error is fs.ErrNotExist if it has none.
func (n *Node) readKeyFile(group string) (f keyFile, err error) {
	if n.cfg.Data == "" {
		return f, fs.ErrNotExist
	}
	path := n.keyFilePath(group)
	if err := secret.Tighten(path); err != nil {
		return f, err
	}
	text, err := secret.ReadFile(path, maxKeyFile)
	if err == nil && (json.Unmarshal([]byte(text), &f) != nil || len(f.Keys) == 0) {
		return keyFile{}, fmt.Errorf("%s is damaged: give a ticket with the key in Config.Peers again", path)
	}
	return f, err
}

func (n *Node) writeKeyFile(group string, f keyFile) error {
	if n.cfg.Data == "" {
		return nil
	}
	data, err := json.Marshal(f)
	if err == nil {
		err = datadir.Replace(n.keyFilePath(group), append(data, '\n'))
	}
	if err != nil {
		return fmt.Errorf("keep the key of group %q for the next start: %w", group, err)
	}
	return nil
}

// ticketKey returns the key of the first ticket for a group that has one, or nil.
func (n *Node) ticketKey(group string) []byte {
	for _, t := range n.tickets {
		if t.Group == group && len(t.Key) != 0 {
			return t.Key
		}
	}
	return nil
}

// withKeys gives a configuration without a key that of a new ticket, which it keeps, or else the kept ones.
func (n *Node) withKeys(cfg GroupConfig) (GroupConfig, error) {
	if len(cfg.Key) != 0 {
		return cfg, nil
	}
	n.keyFiles.Lock()
	defer n.keyFiles.Unlock()
	group := cmp.Or(cfg.Name, DefaultGroup)
	f, err := n.readKeyFile(group)
	if key := n.ticketKey(group); key != nil && KeyName(key) != f.Ticket {
		if f.Ticket = KeyName(key); !f.has(key) {
			f.Keys = [][]byte{key}
		}
		err = n.writeKeyFile(group, f)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist) && n.holds(group) && !n.showsCredential(cfg):
		return cfg, fmt.Errorf("the node is a member of group %q, but does not have its key: give it in GroupConfig.Key, or a ticket with it in Config.Peers", group)
	case errors.Is(err, fs.ErrNotExist):
		return cfg, nil // Validate reports it
	case err != nil:
		return cfg, fmt.Errorf("the key of group %q: %w", group, err)
	}
	for _, key := range cfg.MoreKeys {
		if !f.has(key) {
			f.Keys = append(f.Keys, key)
		}
	}
	cfg.Key, cfg.MoreKeys = f.Keys[0], f.Keys[1:]
	return cfg, nil
}

// holds reports whether the node's directory has a group.
func (n *Node) holds(group string) bool {
	_, err := os.Stat(groupdir.Path(n.cfg.Data, group))
	return n.cfg.Data != "" && err == nil
}

// replaceKeys replaces the kept keys of a group, if there are any. n.keyFiles is held.
func (n *Node) replaceKeys(group string, keys [][]byte) error {
	f, err := n.readKeyFile(group)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	f.Keys = keys // also if the file was damaged
	return n.writeKeyFile(group, f)
}

// ShowCredential shows Config.Credential to the members in Config.Peers until one admits this node, and returns the group key.
// Only a program that stores the key itself needs it: Join calls it for a node without the key. cfg is what Join will get.
//
// The error is a *RefusedError with the members' reason if they do not accept the credential, or admit nobody. While members or the
// issuer are away, ShowCredential logs that and tries again, until ctx ends.
func (n *Node) ShowCredential(ctx context.Context, cfg GroupConfig) (key []byte, err error) {
	if n.cfg.Credential == nil {
		return nil, errors.New("the node has no Config.Credential")
	}
	cfg.Key = make([]byte, p2p.GroupKeySize) // the rest must be valid before a token is used up
	if err := cmp.Or(cfg.Validate(), n.checkReplica(&cfg)); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	if err := checkNew("group", cfg.Name, n.knows(cfg.Name)); err != nil {
		return nil, err
	}
	key, err = n.newcomer(cfg).Join(ctx)
	if refused, ok := errors.AsType[*admission.RefusedError](err); ok {
		err = &RefusedError{Reason: refused.Reason}
	} else if errors.Is(err, p2p.ErrClosed) {
		err = ErrClosed
	}
	if err != nil {
		return nil, fmt.Errorf("admission to group %q: %w", cfg.Name, err)
	}
	return key, nil
}

// showsCredential reports whether the node comes to a group by its credential. An invitation takes precedence.
func (n *Node) showsCredential(cfg GroupConfig) bool {
	invites := func(t Ticket) bool { return t.Group == cmp.Or(cfg.Name, DefaultGroup) && t.Invitation != "" }
	return n.cfg.Credential != nil && !cfg.Found && !slices.ContainsFunc(n.tickets, invites)
}

// withAdmission gives a configuration the key that the node gets for its credential, and keeps that.
func (n *Node) withAdmission(ctx context.Context, cfg GroupConfig) (_ GroupConfig, err error) {
	if cfg.Key, err = n.ShowCredential(ctx, cfg); err != nil {
		return cfg, err
	}
	n.keyFiles.Lock()
	defer n.keyFiles.Unlock()
	return cfg, n.writeKeyFile(cmp.Or(cfg.Name, DefaultGroup), keyFile{Keys: [][]byte{cfg.Key}})
}

// newcomer returns what gets the node admitted to a group. cfg has its defaults.
func (n *Node) newcomer(cfg GroupConfig) *admission.Newcomer {
	return &admission.Newcomer{
		Net: n.net, Peers: n.dial, Logger: n.log.With("subsystem", "group", "group", cfg.Name),
		Request:    codec.Credential{Group: groupID(n.cfg.Network, cfg.Name), Replica: n.cfg.Replica, Ephemeral: cfg.Ephemeral || n.cfg.Data == ""},
		Credential: func(ctx context.Context) (string, error) { return n.cfg.Credential(ctx, n.id) },
	}
}

// renewWait is how long renewBeforeStart delays a replica that reaches nobody.
const renewWait = 5 * time.Second

// renewBeforeStart renews the permit of an ephemeral replica that starts again. If it has ended, the leader would stop the replica.
func (n *Node) renewBeforeStart(ctx context.Context, cfg GroupConfig) {
	if n.cfg.Replica && cfg.Ephemeral && n.holds(cfg.Name) && n.showsCredential(cfg) {
		ctx, cancel := context.WithTimeout(ctx, renewWait)
		defer cancel()
		_ = n.newcomer(cfg).Renew(ctx, nil) // keepPermit tries again, and logs why
	}
}

// keepPermit renews this node's permit while it needs one, until the group stops.
func (g *Group) keepPermit() {
	ctx, cancel := context.WithCancel(context.Background())
	go func() { <-g.done; cancel() }()
	g.node.newcomer(g.cfg).Keep(ctx, func() (bool, []string) {
		s := g.Status()
		s.Addrs, s.Members = nil, slices.DeleteFunc(slices.Clone(s.Members), func(m MemberStatus) bool { return m.Role == RoleObserver })
		return g.hasJoined() && (!g.node.cfg.Replica || Online(s)), TicketTo(s).Peers
	})
}

// openNames returns the names that the node knows in a group. Their file is beside the keyFile, for the same reason.
func (n *Node) openNames(group string) *names.Book {
	if n.cfg.Data == "" {
		return names.Open("", n.id)
	}
	return names.Open(strings.TrimSuffix(n.keyFilePath(group), ".keys")+".names", n.id)
}

// ownName returns the name of this node in the group: see Config.Name.
func (g *Group) ownName() string {
	m, member := g.memberOf(g.node.id)
	invitation := m.Grant.Invitation // a server may hold a ticket by which it did not come
	if !member {
		invitation = g.names.Invited(cmp.Or(g.invitation(), &codec.Present{}).Invitation)
	}
	if g.names.ByCredential(g.node.showsCredential(g.cfg)) { // all pods of a rule share its invitation
		invitation = ""
	}
	return names.First(g.node.cfg.Name, names.OfInvitation(invitation), names.Host())
}

// keepMembers adds all current members to the book, so that it keeps their names.
func (g *Group) keepMembers() {
	_, config := g.member.Ledger.RaftApplied()
	for _, m := range config.Members {
		g.names.Keep(m.Peer, "")
	}
}

// keepReplica remembers the name of an admitted replica for the time of its absence. A feeder cannot rename a member by its report.
func (g *Group) keepReplica(peer PeerID, name string) {
	if name == "" || !g.actors.Restricted() || g.names.Has(peer, name) {
		return
	}
	if _, member := g.memberOf(peer); !member {
		if grant := g.actors.GrantOf(peer); grant.Right != 0 && !grant.Ephemeral {
			g.names.Keep(peer, name)
		}
	}
}

// namedNodes returns the nodes besides the members that lists show: replicas with a row, and members that may return.
func (g *Group) namedNodes() (peers []PeerID, err error) {
	err = g.ViewLocal(context.Background(), func(v machine.View) error {
		tx := machine.StateTx(v)
		for peer, r := range access.Replicas(tx) {
			if r.Lasts(tx) {
				peers = append(peers, peer)
			}
		}
		for _, r := range g.formerMembers(tx) {
			peers = append(peers, r.Peer)
		}
		return nil
	})
	return peers, err
}
