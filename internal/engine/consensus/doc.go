// Package consensus implements Raft (Ongaro's thesis) for a group's log, with
// go.etcd.io/raft/v3 and the additions below. It is pure: it takes events (Tick, Step,
// Propose, …) and returns work (Ready). It has no goroutine, clock, disk or socket.
// The only randomness is the library's election jitter.
//
// A Core returns its work as a Ready. A Driver does the work in the order that
// durability requires:
//
//	send(r.Now)                  // a leader's appends, heartbeats: may leave before the save
//	adopt(r.Adopt)               // the raft view jumps to a synced cursor
//	save(r.Save)                 // one batch, synced if it says so
//	send(r.After)                // votes, acknowledgements: only after the save
//	take(r.Committed, r.Reads)
//	core.Advance()               // applies configuration entries
//	seal, store raft-applied, move the horizon
//
// The save runs in the background. Until Advance, Ready reports false, and Early
// returns the work that need not wait for the save. The program's consensus actor and
// the simulator use the same Driver.
//
// Additions to the library:
//
//   - Admit checks every message before it is stepped. Remote input must not make the library panic, and a lost or forked log needs a clear error.
//   - A MsgSnap is metadata only. The Core holds it until a catch-up has fetched the blocks up to its index from all members, and then steps it.
//   - The leader manages the membership, one change at a time. It adds joiners as learners,
//     promotes standbys up to the target, replaces dead voters, and makes the changes of operators.
//   - The election timeout follows the links, and an append that is still arriving counts as a heartbeat.
//   - Reads share heartbeat rounds.
//   - Followers learn of a commit with the next entries, if these come soon. Otherwise the caller must call Driver.Notify.
//   - A leader delays the appends to voters that its quorum does not need only if the caller calls Core.Review.
//   - In a large group, the leader joins its appends to observers, so that their number does not slow down writes.
//
// The library runs with AsyncStorageWrites, and the Core acts as its two storage
// threads. After each input it takes all work from the library and gathers it for the
// next Ready. Admit also sees the gathered entries, which are not saved yet.
package consensus
