package membership

import (
	"crypto/ed25519"
	"sync"
	"sync/atomic"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// proof is the invitation that a peer has presented, with the result of the last check of its signature.
type proof struct {
	*codec.Present
	checked atomic.Pointer[verdict]
}

// verdict says whether a signature is that of a key. Successive invitations of one name have different keys.
type verdict struct {
	key   ed25519.PublicKey
	valid bool
}

// proofs has the proofs of the bonded peers. Any goroutine may use them.
type proofs struct {
	mu sync.Mutex
	of map[codec.PeerID]*proof
}

// set replaces the proof of a peer; nil: it has none.
func (p *proofs) set(peer codec.PeerID, m *codec.Present) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m == nil {
		delete(p.of, peer)
		return
	}
	if p.of == nil {
		p.of = map[codec.PeerID]*proof{}
	}
	p.of[peer] = &proof{Present: m}
}

// get returns the proof of a peer, or nil.
func (p *proofs) get(peer codec.PeerID) *proof {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.of[peer]
}

// invitation returns the invitation that a peer's proof names. ok reports whether it is valid, and the peer has its secret or a permit.
// The proof may be nil.
func (v *Invitees) invitation(tx *state.Tx, peer codec.PeerID, p *proof) (i access.Invitation, ok bool) {
	if p == nil {
		return i, false
	}
	if p.Invitation == codec.PermitName {
		_, i, ok = access.FindPermit(tx, v.log(), peer)
		return i, ok
	}
	if i, ok = access.Find(tx, p.Invitation); !ok || !i.Valid(tx, v.log()) {
		return i, false
	}
	last := p.checked.Load()
	if key := i.PublicKey(); last == nil || !last.key.Equal(key) {
		last = &verdict{key, len(key) == ed25519.PublicKeySize && ed25519.Verify(key, codec.InvitationText(v.group, i.Name, peer), p.Signature)}
		p.checked.Store(last)
	}
	return i, last.valid
}
