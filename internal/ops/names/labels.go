package names

import (
	"strings"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// Beside returns an id with a name behind it, as in "WyeKG5 (till-7)". The id comes first, because a name can have any text.
func Beside(id, name string) string {
	if name == "" {
		return id
	}
	return id + " (" + name + ")"
}

// Labels returns the name of a node, or an empty string.
type Labels func(codec.PeerID) string

// In returns the names in a status.
func In(s *status.Status) Labels {
	return func(p codec.PeerID) string {
		if p == s.Peer {
			return s.Name
		}
		for i := range s.Members {
			if s.Members[i].Peer == p {
				return s.Members[i].Name
			}
		}
		if s.Replica != nil && s.Replica.Parent == p {
			return s.Replica.ParentName
		}
		return ""
	}
}

// Short returns the short id of a node with its name.
func (l Labels) Short(p codec.PeerID) string { return Beside(p.Short(), l(p)) }

// Full returns the id of a node with its name.
func (l Labels) Full(p codec.PeerID) string { return Beside(string(p), l(p)) }

// List is Short for several nodes.
func (l Labels) List(peers []codec.PeerID) string {
	each := make([]string, len(peers))
	for i, p := range peers {
		each[i] = l.Short(p)
	}
	return strings.Join(each, ", ")
}
