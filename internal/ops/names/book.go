package names

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/datadir"
	"github.com/logmesh/logmesh/status"
)

// spareNames is how many more nodes than it needs a book keeps at least. The ids of former members are among them.
const spareNames = 1024

// Book has the names that a node knows in one group. It is safe for concurrent use.
type Book struct {
	self codec.PeerID
	path string // empty: there is no file

	mu     sync.RWMutex
	own    string
	file   file
	bonded map[codec.PeerID]string // as these peers have told them
	ids    map[string]codec.PeerID // this node and file.Nodes, by short id
	dirty  bool                    // the file on the disk differs
}

// file is the JSON of a book. Older programs do not read it.
type file struct {
	Invitation string                  `json:"invitation,omitempty"` // by which this node came
	Credential bool                    `json:"credential,omitempty"` // it came by a credential
	Nodes      map[codec.PeerID]string `json:"nodes"`                // members and admitted replicas; a name may be empty
}

// Open returns the book in a file, or one in memory if path is empty. A missing or damaged file counts as empty, because
// the nodes tell their names again.
func Open(path string, self codec.PeerID) *Book {
	b := &Book{self: self, path: path, file: file{Nodes: map[codec.PeerID]string{}}, bonded: map[codec.PeerID]string{}, ids: map[string]codec.PeerID{}}
	b.ids[self.Short()] = self
	var stored file
	if data, err := os.ReadFile(path); err == nil && json.Unmarshal(data, &stored) == nil {
		b.file.Invitation, b.file.Credential = stored.Invitation, stored.Credential
		for peer, name := range stored.Nodes {
			b.keep(peer, First(name))
		}
	}
	b.dirty = false
	return b
}

// Invited records the invitation by which this node comes, unless it is empty. It returns the last one.
func (b *Book) Invited(invitation string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if invitation != "" && invitation != b.file.Invitation {
		b.file.Invitation, b.file.Credential, b.dirty = invitation, false, true
	}
	return b.file.Invitation
}

// ByCredential records that this node comes by a credential, if it shows one. It reports whether the node came so, and by no later invitation.
func (b *Book) ByCredential(shows bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if shows && !b.file.Credential {
		b.file.Invitation, b.file.Credential, b.dirty = "", true, true
	}
	return b.file.Credential
}

// SetOwn sets the name of this node.
func (b *Book) SetOwn(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.own = name
}

// Own returns the name of this node.
func (b *Book) Own() string {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.own
}

// Name returns the name of a node, or an empty string.
func (b *Book) Name(peer codec.PeerID) string { return b.Shown(peer, "", "") }

// Shown returns the name under which people see a node: the one that it has just reported, or else the one in the book, or
// else that of its invitation. It is empty if the name is the end of another node's id.
func (b *Book) Shown(peer codec.PeerID, reported, invitation string) string {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if peer == b.self {
		return b.own
	}
	name := cmp.Or(First(reported), b.bonded[peer], b.file.Nodes[peer])
	if name == "" {
		name = OfInvitation(invitation)
	}
	if other, ok := b.ids[codec.PeerID(name).Short()]; ok && other != peer && IsID(other, name) {
		return ""
	}
	return name
}

// Meet records the name that a bonded peer has told. It counts before all others until Part.
func (b *Book) Meet(peer codec.PeerID, name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bonded[peer] = First(name)
	if old, kept := b.file.Nodes[peer]; kept {
		b.keep(peer, cmp.Or(b.bonded[peer], old))
	}
}

// Part says that the bond with a peer has ended. The book forgets the name, unless Keep was called for the peer.
func (b *Book) Part(peer codec.PeerID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.bonded, peer)
}

// Keep remembers a node, also over a restart. An empty or invalid name leaves the known one.
func (b *Book) Keep(peer codec.PeerID, name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.keep(peer, cmp.Or(b.bonded[peer], First(name), b.file.Nodes[peer]))
}

func (b *Book) keep(peer codec.PeerID, name string) {
	if old, kept := b.file.Nodes[peer]; peer != b.self && (!kept || old != name) {
		b.file.Nodes[peer], b.ids[peer.Short()], b.dirty = name, peer, true
	}
}

// Has reports whether Keep has recorded this name of a node.
func (b *Book) Has(peer codec.PeerID, name string) bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.file.Nodes[peer] == name
}

// Fill adds the names to a status.
func (b *Book) Fill(s *status.Status) {
	s.Name = b.Own()
	for i := range s.Members {
		m := &s.Members[i]
		m.Name = b.Shown(m.Peer, "", m.Invitation)
	}
	if r := s.Replica; r != nil {
		r.ParentName = b.Name(r.Parent)
	}
	if s.Sync != nil {
		s.Sync = new(b.Named(*s.Sync))
	}
	if s.LastSync != nil {
		s.LastSync = new(b.Named(*s.LastSync))
	}
}

// Named returns a copy of a catch-up's status with the names of its peers.
func (b *Book) Named(s status.SyncStatus) status.SyncStatus {
	s.Peers = slices.Clone(s.Peers)
	for i := range s.Peers {
		s.Peers[i].Name = b.Name(s.Peers[i].Peer)
	}
	return s
}

func (b *Book) size() int {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return len(b.file.Nodes)
}

// trim forgets all nodes but the needed ones.
func (b *Book) trim(needed map[codec.PeerID]bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for peer := range b.file.Nodes {
		if !needed[peer] {
			delete(b.file.Nodes, peer)
			delete(b.ids, peer.Short())
			b.dirty = true
		}
	}
}

// save writes the file if the book has changed, and reports whether it has. After an error, the next call tries again.
func (b *Book) save() (changed bool, err error) {
	b.mu.Lock()
	f, due := b.file, b.dirty && b.path != ""
	if b.dirty = false; due {
		f.Nodes = maps.Clone(f.Nodes)
	}
	b.mu.Unlock()
	if !due {
		return false, nil
	}
	data, err := json.Marshal(f)
	if err == nil {
		err = datadir.Replace(b.path, append(data, '\n'))
	}
	if err != nil {
		b.mu.Lock()
		b.dirty = true
		b.mu.Unlock()
	}
	return true, err
}
