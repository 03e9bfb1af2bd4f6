package admission

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/p2p"
)

// Network reaches peers before any bond. It is implemented by *p2p.Net.
type Network interface {
	Named(addrs []string) []codec.PeerID
	AskAdmission(ctx context.Context, to codec.PeerID, addrs []string, request *codec.Credential) (codec.Admission, error)
}

// Newcomer gets a node admitted to a group.
type Newcomer struct {
	Net        Network
	Peers      []string         // multiaddrs; only the peers that they name get the credential
	Request    codec.Credential // without its secret
	Credential func(context.Context) (string, error)
	Logger     *slog.Logger
}

// RefusedError says that the members that were asked will not admit the node for its credential.
type RefusedError struct{ Reason string }

func (e *RefusedError) Error() string { return e.Reason }

// silence says why no member answers. The status of a node that runs the group tells that already.
type silence string

func (s silence) Error() string { return string(s) }

const (
	firstWait  = 250 * time.Millisecond // between two attempts; it doubles
	joinWait   = 5 * time.Second        // the longest such wait before the node has the group key
	keepWait   = time.Minute            // the longest such wait afterwards
	renewEvery = 6 * time.Hour          // between two requests of an ephemeral replica that is online
)

// Join shows the credential until a member accepts it, and returns the group key. It returns a *RefusedError, or p2p.ErrClosed,
// or else ctx's error with the last obstacle.
func (n *Newcomer) Join(ctx context.Context) (key []byte, err error) {
	var last error
	for wait := firstWait; ; wait = min(2*wait, joinWait) {
		key, err = n.attempt(ctx, true)
		if err == nil || errors.As(err, new(*RefusedError)) || errors.Is(err, p2p.ErrClosed) {
			return key, err
		}
		if last == nil || ctx.Err() == nil {
			last = n.report(ctx, last, err)
		}
		if !sleep(ctx, wait) {
			return nil, fmt.Errorf("%w: %w", context.Cause(ctx), last)
		}
	}
}

// Renew makes one attempt to keep the node's permit, or to get a new one. It asks the servers, which are multiaddrs, and shows
// the credential only if they have no permit for the node.
func (n *Newcomer) Renew(ctx context.Context, servers []string) error {
	peers := n.Net.Named(servers)
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	for _, peer := range peers {
		a, _ := n.Net.AskAdmission(ctx, peer, servers, &n.Request) // after an error, the next one is asked
		if a.Status == codec.AdmissionOK {
			return nil
		}
		if a.Status == codec.AdmissionRefused {
			break
		}
	}
	_, err := n.attempt(ctx, false)
	return err
}

// Keep renews the permit of a node that has the group key, until ctx ends. It does so while the node does not take part, for
// example during a long catch-up. An ephemeral replica always needs its permit. state also returns the multiaddrs of the servers.
func (n *Newcomer) Keep(ctx context.Context, state func() (takesPart bool, servers []string)) {
	var last error
	renewed := time.Now()
	for wait := firstWait; sleep(ctx, wait); wait = min(2*wait, keepWait) {
		takesPart, servers := state()
		if takesPart && (!n.Request.Replica || !n.Request.Ephemeral || time.Since(renewed) < renewEvery) {
			wait = keepWait
			continue
		}
		if err := n.Renew(ctx, servers); err == nil {
			renewed, last, wait = time.Now(), nil, keepWait
		} else if takesPart, _ = state(); !errors.As(err, new(silence)) && (!takesPart || time.Since(renewed) >= renewEvery) {
			last = n.report(ctx, last, err)
		}
	}
}

// report logs an obstacle unless it is the last one, and returns it.
func (n *Newcomer) report(ctx context.Context, last, err error) error {
	if ctx.Err() == nil && (last == nil || last.Error() != err.Error()) {
		n.Logger.Warn("this node waits for its admission", "err", err)
	}
	return err
}

// attempt asks each peer in turn. A refusal counts if no other peer admits the node: their programs may differ.
func (n *Newcomer) attempt(ctx context.Context, needsKey bool) (key []byte, err error) {
	peers := n.Net.Named(n.Peers)
	if len(peers) == 0 {
		return nil, &RefusedError{"a credential is shown only to a node that is known by its id: give a member's address that ends in /p2p/ID, or what `logmesh ticket` prints"}
	}
	var secret []byte
	answered := false
	reasons := map[codec.AdmissionStatus][]string{}
	for _, peer := range peers {
		request := n.Request
		a, err := n.Net.AskAdmission(ctx, peer, n.Peers, &request) // a node that admits nobody does not get the credential
		answered = answered || err == nil
		if a.Status == codec.AdmissionRefused || a.Status == codec.AdmissionOK && needsKey {
			if secret == nil {
				if secret, err = n.secret(ctx); err != nil {
					return nil, err
				}
			}
			request.Secret = secret
			a, err = n.Net.AskAdmission(ctx, peer, n.Peers, &request)
		}
		switch {
		case errors.Is(err, p2p.ErrClosed):
			return nil, err
		case errors.Is(err, p2p.ErrNoAdmission):
			a = codec.Admission{Status: codec.AdmissionUnable, Reason: err.Error()}
		case errors.Is(err, p2p.ErrNoGroup):
			a = codec.Admission{Status: codec.AdmissionUnavailable, Reason: err.Error() + ": compare the names of network and group"}
		case err != nil:
			a = codec.Admission{Status: codec.AdmissionUnavailable, Reason: err.Error()}
		case a.Status == codec.AdmissionOK && (len(a.Key) != 0 || !needsKey):
			return a.Key, nil
		case a.Status == codec.AdmissionOK:
			a = codec.Admission{Status: codec.AdmissionUnavailable, Reason: "its answer has no group key"}
		}
		reason := hide(a.Reason, secret)
		if a.Status != codec.AdmissionRefused {
			reason = peer.Short() + ": " + reason
		}
		if !slices.Contains(reasons[a.Status], reason) {
			reasons[a.Status] = append(reasons[a.Status], reason)
		}
	}
	refused, later, unable := reasons[codec.AdmissionRefused], reasons[codec.AdmissionUnavailable], reasons[codec.AdmissionUnable]
	switch {
	case len(refused) > 0:
		return nil, &RefusedError{joinReasons(refused)}
	case len(later) > 0 && !answered:
		return nil, silence(joinReasons(append(later, unable...)))
	case len(later) > 0:
		return nil, errors.New(joinReasons(append(later, unable...)))
	}
	return nil, &RefusedError{joinReasons(unable)}
}

func joinReasons(reasons []string) string { return strings.Join(reasons, "; ") }

// secret reads the credential.
func (n *Newcomer) secret(ctx context.Context) ([]byte, error) {
	text, err := n.Credential(ctx)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the credential: %w", err)
	case text == "":
		return nil, errors.New("the credential is empty")
	case len(text) > codec.MaxCredential:
		return nil, &RefusedError{fmt.Sprintf("the credential has more than %d bytes", codec.MaxCredential)}
	}
	return []byte(text), nil
}

// sleep waits for about d. It reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d*3/4 + rand.N(d/2)):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
