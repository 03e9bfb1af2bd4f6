package state

import (
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Fact is what the group knows about a member beside its configuration. The entries of the configuration cannot
// have new fields, because older programs refuse them. So facts are rows, of a machine that no program has.
type Fact string

// The facts.
const (
	Ephemeral Fact = "ephemeral" // it does not return after its end
	Absent    Fact = "absent"    // it was away for good: if it is removed, it may return under another raft id
	Version5  Fact = "version 5" // it speaks version 5 of the protocol, which restricted groups need
)

// FactMachine is the machine in the keys of facts.
const FactMachine = "logmesh"

// AccessMachine is the machine in the keys of package access.
const AccessMachine = "logmesh.access"

// ownRows has the ranges of the rows that only operators of a restricted group may write.
var ownRows = func() (all []span) {
	access := string(appendText([]byte{rowKeys}, AccessMachine))
	for _, prefix := range []string{access, Prefix(FactMachine, string(Ephemeral)), Prefix(FactMachine, string(Absent)), Prefix(FactMachine, string(Version5))} {
		all = append(all, span{prefix, End(prefix)})
	}
	return all
}()

// admissionRows has the prefixes of the rows that let nodes into a restricted group.
var admissionRows = []string{Prefix(AccessMachine, "invitations"), Prefix(AccessMachine, "admissions"), Prefix(AccessMachine, "returns")}

// AdmissionRows returns the prefixes of the rows that let nodes into a restricted group. An open group must not have
// any: everybody could write them there, and they would count as soon as the group is restricted.
func AdmissionRows() []string { return admissionRows }

// own reports whether a write changes rows in ownRows.
func own(w Write) bool {
	to := string(w.Key) + "\x00"
	if w.Op == OpClear {
		to = string(w.Value)
	}
	return slices.ContainsFunc(ownRows, span{string(w.Key), to}.overlaps)
}

// admits reports whether a write adds a row that lets nodes into a restricted group.
func admits(w Write) bool {
	return w.Op == OpSet && slices.ContainsFunc(admissionRows, func(prefix string) bool { return strings.HasPrefix(string(w.Key), prefix) })
}

// errOperator says that a transaction has changed the group's own rows.
var errOperator = errors.New("only members with the right to operate the group can change invitations, tokens and what the group knows about members")

// errOpen says that a transaction in an open group would admit nodes.
var errOpen = errors.New("the group is not restricted: each holder of its key can join")

// factTime is how long a fact is known. So a member that was removed may return for that long. A live ephemeral one writes
// that again.
const factTime = 30 * 24 * time.Hour

func (f Fact) key(id codec.RaftID) string {
	return string(binary.BigEndian.AppendUint64([]byte(Prefix(FactMachine, string(f))), uint64(id)))
}

// Known reports whether a fact about a member is in the present rows.
func (s *State) Known(f Fact, id codec.RaftID) (known bool) {
	view, err := s.View()
	if err != nil {
		return false
	}
	defer view.Close()
	_ = Protect(func() error { // a row that cannot be read is reported elsewhere
		_, known = view.Get(f.key(id))
		return nil
	})
	return known
}

// Remember adds a fact about a member.
func (t *Tx) Remember(f Fact, id codec.RaftID) { t.Set(f.key(id), cborTrue, factTime) }

// Forget removes a fact about a member.
func (t *Tx) Forget(f Fact, id codec.RaftID) { t.Delete(f.key(id)) }

// Request returns the request that makes the writes of f, unless something that f has read changes before. local is this
// node's clock.
func (s *State) Request(local time.Time, f func(*Tx)) (request []byte, err error) {
	tx, view, err := s.begin(local, new(Reads), false)
	if err != nil {
		return nil, err
	}
	defer view.Close()
	err = Protect(func() error {
		f(tx)
		request = tx.Request(view.At.Version)
		return tx.Err()
	})
	return request, err
}

// cborTrue is the data of the rows, which only have to exist.
var cborTrue = []byte{0xf5}
