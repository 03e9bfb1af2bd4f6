package access

import (
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
)

// Names has names of tokens and invitations.
type Names struct{ Tokens, Invitations []string }

// Add adds those in a page of a backup that are valid in a log.
func (n *Names) Add(page []byte, log codec.LogID) error {
	_, err := tokens.edit(page, func(t *Token) {
		if t.Log == log {
			n.Tokens = append(n.Tokens, t.Name)
		}
	})
	if err != nil {
		return err
	}
	_, err = invitations.edit(page, func(i *Invitation) {
		if i.Log == log {
			n.Invitations = append(n.Invitations, i.Name)
		}
	})
	return err
}

// Move makes the tokens of one log valid in another.
type Move struct{ From, To codec.LogID }

// Page returns a page of a backup with its tokens moved.
func (m Move) Page(page []byte) ([]byte, error) {
	return tokens.edit(page, func(t *Token) {
		if t.Log == m.From {
			t.Log = m.To
		}
	})
}

// edit returns a page of a backup after f has changed each readable row of the table in it.
func (t table[K, V]) edit(page []byte, f func(*V)) ([]byte, error) {
	return state.EditPage(page, t.prefix(), func(_ string, data []byte) []byte {
		var v V
		if value.DecodeKnown(data, &v) != nil {
			return data
		}
		f(&v)
		if edited, err := value.Encode(v); err == nil {
			return edited
		}
		return data
	})
}
