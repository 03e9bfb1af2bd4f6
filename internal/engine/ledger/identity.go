package ledger

import (
	"errors"
	"fmt"

	"github.com/logmesh/logmesh/codec"
)

// LogID returns the id of the ledger's log, or zero until it is known. A founder
// has the id of entry 1, and a recovered ledger that of the recovery. A joiner
// gets the id from its peer, or else from the first configuration that has it as
// a member. Until then its blocks may belong to older logs that recoveries ended.
// So the ledger checks the id at that configuration.
func (l *Ledger) LogID() codec.LogID { return l.state().logID }

// Before returns the earlier logs that recoveries ended, oldest first, as far as
// the ledger knows them.
func (l *Ledger) Before() []codec.Recovery { return l.state().before() }

func (s *state) before() []codec.Recovery {
	for _, c := range []codec.Configuration{s.raft.config, s.synced.config} {
		if c.Log == s.logID {
			return c.Before
		}
	}
	return nil
}

// SetLogID stores the log id, durably. It returns a *LogIDError if another id is
// stored.
func (l *Ledger) SetLogID(id codec.LogID) error {
	if err := l.enterExclusive(); err != nil {
		return err
	}
	defer l.leaveExclusive()
	if id.IsZero() {
		return errors.New("ledger: a log id of zero")
	}
	b := l.store.batch()
	if err := l.putLogID(b, id); err != nil || b.Empty() {
		return err
	}
	return l.write(b, true, func(s *state) { s.logID = id })
}

// putLogID adds the log id to b if none is stored.
func (l *Ledger) putLogID(b *batch, id codec.LogID) error {
	switch stored := l.LogID(); stored {
	case codec.LogID{}:
		b.record(single(prefixLog), id[:])
	case id:
	default:
		return &LogIDError{Stored: stored, Given: id}
	}
	return nil
}

// hasLogAndMember reports whether c has a log id and the member id.
func hasLogAndMember(c codec.Configuration, id codec.RaftID) bool {
	_, member := c.Member(id)
	return member && !c.Log.IsZero()
}

// logAfter returns the log id once Raft has applied c. If c has this node as a
// member, its log must be ours.
func (s *state) logAfter(c codec.Configuration) (codec.LogID, error) {
	if !hasLogAndMember(c, s.raftID) {
		return s.logID, nil
	}
	if !s.logID.IsZero() && c.Log != s.logID {
		return s.logID, &LogIDError{Stored: s.logID, Given: c.Log}
	}
	return c.Log, nil
}

// putMembership returns the result of logAfter, and stores the log id if none is
// known yet.
func (l *Ledger) putMembership(b *batch, c codec.Configuration) (codec.LogID, error) {
	id, err := l.state().logAfter(c)
	if err == nil && id != l.LogID() {
		b.record(single(prefixLog), id[:])
	}
	return id, err
}

// checkLogID compares the log id with the configuration that Raft applied.
func (s *state) checkLogID() error {
	c := s.raft.config
	if !hasLogAndMember(c, s.raftID) || c.Log == s.logID {
		return nil
	}
	return &DamageError{
		What:  fmt.Sprintf("the log id is %v, but the configuration in which this node is a member is of log %v", s.logID, c.Log),
		Index: c.Index,
	}
}

// Removed returns the index of the entry that removed this node from the group,
// as SetRemoved stored it. It is 0 if the node was not removed, or does not know.
// A removed node never takes part under this ledger's raft id again. Recover
// gives it another id.
func (l *Ledger) Removed() codec.Index { return l.state().removed }

// SetRemoved stores, durably, that the entry at index removed this node. Later
// calls do not change the index.
func (l *Ledger) SetRemoved(index codec.Index) error {
	if err := l.enterExclusive(); err != nil {
		return err
	}
	defer l.leaveExclusive()
	if index == 0 {
		return errors.New("ledger: a removal at index 0")
	}
	if l.Removed() != 0 {
		return nil
	}
	b := l.store.batch()
	b.record(single(prefixRemoved), fixed(index))
	return l.write(b, true, func(s *state) { s.removed = index })
}

// GiveUp records, durably, why this node must not take part under this ledger's raft
// id again: a leader has shown that the node lost entries that it had acknowledged.
func (l *Ledger) GiveUp(why error) {
	l.store.setFlag(lostFlag, why)
	l.change(func(s *state) { s.lost = why.Error() })
}

// Lost returns the reason that GiveUp recorded, or an empty string.
func (l *Ledger) Lost() string { return l.state().lost }

// Damaged returns the first damage that a read or Pebble's background work has found
// since Open, or nil. The caller should then stop the group. Readable records are
// still right, but only Repair brings back the others. The next Open asks for it.
func (l *Ledger) Damaged() error {
	if d := l.damaged.Load(); d != nil {
		return d
	}
	return nil
}

// found records err if it is damage, and returns it. The damaged bytes were not needed, so the next Open may succeed.
// A ledger with holes cannot be mended, and needs that Open.
func (l *Ledger) found(err error) error {
	if l.state().gaps.open {
		l.recordDamage(err)
	} else if d, ok := errors.AsType[*DamageError](err); ok {
		l.damaged.CompareAndSwap(nil, d)
	}
	return err
}

// recordDamage records err if it is damage, and sets the flag for the next Open.
func (l *Ledger) recordDamage(err error) {
	if d, ok := errors.AsType[*DamageError](err); ok && l.flagged.CompareAndSwap(false, true) {
		l.damaged.Store(d)
		l.store.setFlag(damagedFlag, d)
	}
}
