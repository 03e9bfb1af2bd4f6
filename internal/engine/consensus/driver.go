package consensus

import (
	"fmt"
	"slices"

	"github.com/logmesh/logmesh/codec"
)

// Ledger is the durable log that a Driver writes.
type Ledger interface {
	Log
	// Adopt moves the raft view to a cursor of the synced blocks.
	Adopt(at codec.Cursor, ids []codec.RaftID) error
	Save(entries []codec.Entry, hard *codec.HardState, sync bool) error
	// Seal turns the whole blocks up to commit into blocks, and returns their number.
	Seal(commit codec.Index) (blocks int, err error)
	SetRaftApplied(i codec.Index, c codec.Configuration) error
	// MoveHorizon hides old blocks from Raft, but nothing at or above floor.
	MoveHorizon(floor codec.Index) error
}

// Port does the work that needs the network, the disk or the machine. Its methods
// return at once.
type Port interface {
	// Send sends a message to the member at peer. False: it was dropped.
	Send(peer codec.PeerID, m *Message) bool
	// Save calls r.Write in the background, and Driver.Saved afterwards.
	Save(r *Ready)
	// Apply passes committed entries to the machine, in order.
	Apply(entries []codec.Entry)
	// Readable lets the machine read the ledger up to an index.
	Readable(to codec.Index)
	// Publish makes the Core's new state visible to the rest of the node.
	Publish()
}

// Driver does the work of a Core on a ledger, in the order that durability requires.
// Only the Driver may call Ready, Early and Advance of its Core. One goroutine at a
// time may use a Driver and its Core.
type Driver struct {
	core   *Core
	ledger Ledger
	port   Port

	saving   *Ready                        // the current save; nil: there is none
	readable codec.Index                   // last argument of Port.Readable
	commands [][]byte                      // wait for the next Work
	refused  []func()                      // see Propose
	notices  []Message                     // at most one for each member; see Notify
	reads    map[uint64]func(codec.Answer) // by token
	token    uint64                        // of the last read
}

// NewDriver returns a Driver for a Core that was opened on l.
func NewDriver(c *Core, l Ledger, p Port) *Driver {
	return &Driver{core: c, ledger: l, port: p, reads: map[uint64]func(codec.Answer){}}
}

// Propose appends commands to the leader's log at the next Work. So the followers get all
// commands that wait in few messages. Propose calls refused if the log takes none.
func (d *Driver) Propose(commands [][]byte, refused func()) {
	d.commands, d.refused = append(d.commands, commands...), append(d.refused, refused)
}

// refuse refuses the commands that wait.
func (d *Driver) refuse() {
	for _, refused := range d.refused {
		refused()
	}
	d.commands, d.refused = nil, nil
}

// Work proposes the commands that wait, does the work that needs no save, and takes the
// next Ready unless a save is running. If again is true, there may be more work:
// handle the messages that have arrived, and call Work again.
func (d *Driver) Work() (again bool, err error) {
	if d.core.Propose(d.commands) != nil {
		d.refuse()
	}
	d.commands, d.refused = nil, nil
	if r, ok := d.core.Early(); ok {
		d.give(&r)
		if onlySends := len(r.Committed)+len(r.Reads)+len(r.Dropped) == 0; !onlySends || !d.core.leading() { // new entries are published when they are saved
			d.port.Publish()
		}
	}
	if d.saving != nil {
		return false, nil
	}
	r, ok := d.core.Ready()
	switch {
	case !ok:
		return false, nil
	case r.Save.Sync || r.Adopt != nil:
		d.saving = &r
		d.port.Save(&r)
		return false, nil
	}
	if err := r.Write(d.ledger); err != nil {
		return false, err
	}
	return true, d.finish(&r)
}

// Saving reports whether a save is running.
func (d *Driver) Saving() bool { return d.saving != nil }

// SavedBy reports whether a member has saved the entries that our own disk is still
// saving. A leader with a stalled disk transfers leadership to such a member. If all
// disks are slow there is no such member. The leader then stays, because an election
// needs the disks too and would take long.
func (d *Driver) SavedBy(m codec.Member) bool {
	if d.saving == nil || len(d.saving.Save.Entries) == 0 {
		return false
	}
	entries := d.saving.Save.Entries
	return slices.ContainsFunc(d.core.Status().Peers, func(p PeerStatus) bool {
		return p.ID == m.RaftID && p.Match >= entries[len(entries)-1].Index
	})
}

// Saved finishes the Ready that Port.Save has written. Call Work afterwards.
func (d *Driver) Saved() error {
	r := d.saving
	d.saving = nil
	return d.finish(r)
}

// Write writes the part of r that must be durable first.
func (r *Ready) Write(l Ledger) error {
	if r.Adopt != nil {
		if err := l.Adopt(r.Adopt.Cursor, r.Adopt.IDs); err != nil {
			return fmt.Errorf("adopt the synced log: %w", err)
		}
	}
	return l.Save(r.Save.Entries, r.Save.Hard, r.Save.Sync)
}

// finish does the work that must wait for the save.
func (d *Driver) finish(r *Ready) error {
	d.send(r.After)
	d.give(r)
	if err := d.advance(); err != nil {
		return err
	}
	d.port.Publish()
	return nil
}

// give does the work that need not wait for the save.
func (d *Driver) give(r *Ready) {
	d.send(r.Now)
	if len(r.Committed) > 0 {
		d.port.Apply(r.Committed)
	}
	for _, read := range r.Reads {
		d.answerRead(read.Token, codec.Answer{Status: codec.CallOK, Index: read.Index})
	}
	for _, token := range r.Dropped {
		d.answerRead(token, codec.Answer{Status: codec.CallNotLeader, Leader: d.core.LeaderPeer()})
	}
}

func (d *Driver) send(messages []Message) {
	for i := range messages {
		m := &messages[i]
		if !m.Heartbeat {
			d.notices = slices.DeleteFunc(d.notices, func(old Message) bool { return old.To == m.To })
		}
		if m.Notice {
			d.notices = append(d.notices, *m)
		} else {
			d.sendNow(m)
		}
	}
}

func (d *Driver) sendNow(m *Message) {
	peer, known := d.core.Peer(m.To)
	if sent := known && d.port.Send(peer, m); !sent && !m.Heartbeat {
		d.core.SendFailed(m.To, m.Snapshot)
	}
}

// HasNotices reports whether Notify would send a message.
func (d *Driver) HasNotices() bool { return len(d.notices) > 0 }

// Notify sends the notices that wait. Call it soon after HasNotices has become true, and Work afterwards.
//
// The library tells each member of each commit by an append without entries, and the member answers. These are half of
// all messages. So such a notice waits. The next message to the member replaces it, unless that is a heartbeat. Usually
// it is an append with entries, which has the commit index too. To Raft this is a delay or a loss in the network.
func (d *Driver) Notify() {
	for i := range d.notices {
		d.sendNow(&d.notices[i])
	}
	d.notices = d.notices[:0]
}

// advance completes a Ready in the Core and the ledger, and lets the machine read up
// to the commit index.
func (d *Driver) advance() error {
	if err := d.core.Advance(); err != nil {
		return err
	}
	commit := d.ledger.HardState().Commit
	if commit > d.readable {
		d.readable = commit
		d.port.Readable(commit)
	}
	blocks, err := d.ledger.Seal(commit)
	if err != nil {
		return err
	}
	return d.storeApplied(blocks > 0)
}

// storeApplied stores raft-applied and moves the horizon after a block was sealed or
// the configuration changed. Otherwise the ledger keeps an older value, and after a
// crash Raft applies the same entries again.
func (d *Driver) storeApplied(sealed bool) error {
	config := d.core.Configuration()
	if _, stored := d.ledger.RaftApplied(); !sealed && stored.Index == config.Index {
		return nil
	}
	if err := d.ledger.SetRaftApplied(d.core.Applied(), config); err != nil {
		return err
	}
	return d.ledger.MoveHorizon(d.core.Floor())
}
