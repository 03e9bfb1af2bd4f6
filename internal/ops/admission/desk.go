package admission

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/ops/secret"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/status"
)

// Terms say how a node is admitted.
type Terms struct {
	// Name is that of the invitation by which the node comes, for example that of a user. Nodes can share a name.
	Name string
	// Right is what the node may do. A replica gets the right to write at most, and an ephemeral one only reads. Default: read.
	Right codec.Right
}

// Member is what a Desk needs of its node's part in a group.
type Member struct {
	Host   machine.Host
	Self   codec.PeerID
	Log    func() codec.LogID
	Config func() (config codec.Configuration, joined bool) // as this node has applied it
	Key    func() []byte                                    // the newest group key
	// Check is the program's own check, and may be nil. It returns valid terms, or a reason for the sender, or an error for the log.
	Check  func(ctx context.Context, peer codec.PeerID, credential string) (t Terms, reason string, err error)
	Logger *slog.Logger
}

// Desk answers the requests of nodes that want to be admitted. Any goroutine may use it. The caller limits the rate, the
// number and the time of requests. A request writes only if its credential was accepted, or if its sender has a permit.
type Desk struct {
	m       Member
	issuers issuers
	records *rate.Limiter // of the process's log: anybody can cause one

	writing     sync.RWMutex // read-locked while an admission is written
	revocations uint64       // calls of Revoking
}

// NewDesk returns the desk of a member.
func NewDesk(m Member) *Desk {
	return &Desk{m: m, issuers: issuers{log: m.Logger, of: map[string]*issuer{}}, records: rate.NewLimiter(rate.Every(10*time.Second), 16)}
}

// Revoking says that this node is about to revoke something. Checks that are under way then admit nobody, and their senders ask
// again. So a program can delete a user and revoke the user's nodes, and no node of that user slips in between.
func (d *Desk) Revoking() {
	d.writing.Lock()
	defer d.writing.Unlock()
	d.revocations++
}

// The errors that end by themselves.
var (
	errNoLeader = errors.New("this member is behind, or the group takes no writes now")
	errChanged  = errors.New("the group's rules have changed during the check")
	errCheck    = errors.New("the check of this member's program has failed, and its log says why")
)

// unable is the reason for which this member admits nobody.
type unable string

func (u unable) Error() string { return string(u) }

// Answer answers the request of a peer, which may be anybody.
func (d *Desk) Answer(ctx context.Context, peer codec.PeerID, q *codec.Credential) codec.Admission {
	var err error
	switch config, joined := d.m.Config(); {
	case !joined:
		err = errors.New("this node has not joined the group yet")
	case !config.Restricted:
		err = unable("the group is not restricted, so nodes join it with its key")
	case config.RightOf(d.m.Self) != codec.RightOperate:
		err = unable("this member may not operate the group: give the address of a voter")
	case len(q.Secret) == 0:
		err = d.prolong(ctx, peer, q, config.RightOf(peer) != 0)
	default:
		if err = d.admit(ctx, peer, q); err == nil {
			return codec.Admission{Status: codec.AdmissionOK, Key: d.m.Key()}
		}
	}
	if err == nil {
		return codec.Admission{Status: codec.AdmissionOK}
	}
	a := codec.Admission{Status: codec.AdmissionUnavailable, Reason: hide(err.Error(), q.Secret)}
	if errors.As(err, new(unable)) {
		a.Status = codec.AdmissionUnable
	} else if errors.As(err, new(*refusal)) {
		a.Status = codec.AdmissionRefused
		if len(q.Secret) != 0 && d.records.Allow() {
			d.m.Logger.Info("the credential of a node is refused", "peer", peer, "why", a.Reason)
		}
	}
	return a
}

// hide makes a text fit for messages and logs, and removes a credential from it.
func hide(text string, credential []byte) string {
	const shortest = 6 // a shorter text occurs by chance
	if len(credential) >= shortest {
		text = strings.ReplaceAll(text, string(credential), secret.Removed)
	}
	return codec.Printable(secret.Redact(text))
}

// change calls plan with rows that have all acknowledged writes. If plan returns a write, change makes that in a transaction,
// which calls plan again. So a request that changes nothing does not reach the log.
func (d *Desk) change(ctx context.Context, plan func(*state.Tx) (write func(), err error)) error {
	var write func()
	var decided error
	err := d.m.Host.View(ctx, func(v machine.View) error {
		write, decided = plan(machine.StateTx(v))
		return nil
	})
	if err == nil && write != nil {
		err = d.m.Host.Update(ctx, func(tx *machine.Tx) error {
			if write, decided = plan(machine.StateTx(tx)); write != nil {
				write()
			}
			return nil
		})
	}
	if err != nil {
		return errNoLeader // the details are not for strangers
	}
	return decided
}

// prolong answers a request without a credential. The peer keeps its permit for as long as it needs one, so only its first
// admission depends on an issuer. A *refusal tells the peer to show its credential.
func (d *Desk) prolong(ctx context.Context, peer codec.PeerID, q *codec.Credential, member bool) error {
	return d.change(ctx, func(tx *state.Tx) (func(), error) {
		log := d.m.Log()
		row, _ := access.FindReplica(tx, peer)
		permit, i, ok := access.FindPermit(tx, log, peer)
		switch {
		case q.Replica && row.Valid(tx, log), !q.Replica && member:
			return nil, nil
		case !ok && d.m.Check == nil && len(access.Rules(tx, log)) == 0:
			return nil, unable("the group has no rule for tokens: an operator can make one with `logmesh access trust`")
		case !ok || i.ForReplicas() != q.Replica || permit.Replica != q.Replica || permit.Ephemeral != q.Ephemeral || barred(tx, &i, peer) != nil:
			return nil, refuse("the node needs a credential")
		case permit.Fresh(tx):
			return nil, nil
		}
		return func() { i.Permit(tx, peer, q.Replica, q.Ephemeral) }, nil
	})
}

// barred returns a *refusal if an operator has excluded a peer from an invitation.
func barred(tx *state.Tx, i *access.Invitation, peer codec.PeerID) error {
	row, _ := access.FindReplica(tx, peer)
	if grant, _ := i.Admitted(tx, peer); grant.Ended(tx.Now) || row.Bars(tx, i) {
		return refuse("an operator has removed %s, or its right has ended: %s does not admit it again", peer.Short(), i.Name)
	}
	return nil
}

// accepted is a credential that has passed its check.
type accepted struct {
	Terms
	rule  status.Rule // zero for the program's check
	token *token      // nil for the program's check
}

// admit checks a credential, and writes the permit.
func (d *Desk) admit(ctx context.Context, peer codec.PeerID, q *codec.Credential) error {
	d.writing.RLock()
	revocations := d.revocations
	d.writing.RUnlock()
	a, err := d.check(ctx, peer, q)
	if err != nil {
		return err
	}
	d.writing.RLock()
	defer d.writing.RUnlock()
	if revocations != d.revocations {
		return errChanged
	}
	return d.change(ctx, func(tx *state.Tx) (func(), error) { return d.plan(tx, peer, q, a) })
}

// check checks a credential by the rules. The program's check gets the credentials that no key of a rule has signed.
func (d *Desk) check(ctx context.Context, peer codec.PeerID, q *codec.Credential) (a accepted, err error) {
	if a.token, err = parseToken(string(q.Secret)); err == nil {
		var rules []status.Rule
		err = d.change(ctx, func(tx *state.Tx) (func(), error) { rules = access.Rules(tx, d.m.Log()); return nil, nil })
		if err == nil {
			a.rule, err = d.issuers.match(ctx, rules, a.token, peer, q.Replica)
			a.Terms = Terms{Name: a.rule.Name, Right: a.rule.Right}
		}
	}
	if r, ok := errors.AsType[*refusal](err); ok && r.foreign && d.m.Check != nil {
		terms, err := d.askProgram(ctx, peer, q.Secret)
		return accepted{Terms: terms}, err
	}
	return a, err
}

func (d *Desk) askProgram(ctx context.Context, peer codec.PeerID, credential []byte) (t Terms, err error) {
	defer func() {
		if p := recover(); p != nil { // the input is that of a stranger
			if err = errCheck; d.records.Allow() {
				d.m.Logger.Error("the program's check of a credential panics", "peer", peer, "err", hide(fmt.Sprint(p), credential), "stack", string(debug.Stack()))
			}
		}
	}()
	t, reason, err := d.m.Check(ctx, peer, string(credential))
	switch {
	case err != nil:
		if d.records.Allow() {
			d.m.Logger.Warn("the program's check of a credential fails", "peer", peer, "err", hide(err.Error(), credential))
		}
		return t, errCheck
	case reason != "":
		return t, refuse("%s", reason)
	}
	return t, nil
}

// plan returns the writes that admit a peer. There are none if the peer repeats its request.
func (d *Desk) plan(tx *state.Tx, peer codec.PeerID, q *codec.Credential, a accepted) (write func(), err error) {
	log := d.m.Log()
	i, exists := access.Find(tx, a.Name)
	exists = exists && i.Log == log
	rule, isRule := access.FindRule(tx, log, a.Name)
	used := true
	switch {
	case a.token != nil && (!isRule || !reflect.DeepEqual(rule, a.rule)):
		return nil, errChanged
	case a.token != nil:
		var user codec.PeerID
		if user, used = access.User(tx, a.token.id()); used && user != peer {
			return nil, refuse("the token has admitted another node, %s: each node needs a token of its own", user.Short())
		}
	case isRule || exists && !i.Keyless() || !exists && access.Taken(tx, log, a.Name):
		return nil, refuse("the program's check chose the name %s, which a rule, an invitation or a token has", a.Name)
	}
	if err := barred(tx, &i, peer); exists && err != nil {
		return nil, err
	}
	permit, _, ok := access.FindPermit(tx, log, peer)
	current := exists && i.Right == a.Right
	same := permit.Invitation == a.Name && permit.Right == a.Right && permit.Replica == q.Replica && permit.Ephemeral == q.Ephemeral
	if used && current && ok && same && permit.Fresh(tx) {
		return nil, nil
	}
	return func() {
		if !current {
			i = access.SetKeyless(tx, log, a.Name, a.Right, false)
		}
		i.Permit(tx, peer, q.Replica, q.Ephemeral)
		what := fmt.Sprintf("%s accepted a credential as %s, with the right to %v", d.m.Self.Short(), a.Name, a.Right)
		if t := a.token; t != nil {
			access.Use(tx, t.id(), peer, remember(t))
			what = fmt.Sprintf("%s accepted a token by the rule %s, for the subject %.200q", d.m.Self.Short(), a.Name, t.standard.Subject)
		}
		access.Record(tx, peer, "", what)
	}, nil
}

// remember returns how long the group must know whom a token has admitted; 0: for ever.
func remember(t *token) time.Duration {
	const margin, longest = time.Hour, 100 * 365 * 24 * time.Hour // the margin is for the clocks of other members
	if left := time.Until(t.standard.Expiry.Time()); left < longest {
		return max(left, 0) + margin
	}
	return 0
}
