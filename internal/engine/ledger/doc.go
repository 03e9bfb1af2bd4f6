// Package ledger is the durable log of one group on one node: a Pebble database
// in a directory of its own, or in memory. FORMAT.md beside this file has the
// table of keys and the bytes of each record.
//
// # Two views of one log
//
// Raft sees the raft view, entries [FirstIndex, LastIndex]. It has the newest
// blocks and, after them, the tail. The tail has the entries that are in no block
// yet, because their block is not full or not committed. Save, Seal and
// MoveHorizon change the raft view, and only an adoption makes it jump.
//
// The synced view is the log as sealed blocks up to Head().Blocks, the block tree
// over them, and the configuration at their end. Seal extends it with entries that
// Raft committed here. ReleaseBlocks extends it, in catch-up, with blocks from other
// members. It never changes the raft view. Raft panics if its log changes
// without its knowledge, and an acknowledged entry that is not committed could be
// lost. So the synced view may be ahead of the raft view. Raft catches up through
// Adopt, or through AdoptHead before it is opened. It may also seal the same
// blocks again, which must then have the same bytes.
//
// Replay reads committed entries, first from the blocks and then from the tail. If
// a stale tail and a block have the same index, the block is right. Raft reads its
// own view: tail first, then blocks.
//
// # Atomic writes
//
// Each line is one Pebble batch, so a crash leaves either all of it or none:
//
//	write           content                                               synced
//	Found           entry 1, hard state, bounds, raft-applied, log id     yes
//	OpenEmpty       bounds [1, 0], hard state, raft-applied               yes
//	Save            tail records at and above the first new index go;     if asked
//	                entries; hard state
//	Seal            block, leaf and tree nodes, place, head, the          no
//	                configuration if it changed (unless catch-up stored
//	                them); its tail records go; bounds; hard state with
//	                commit ≥ the block's end
//	ReleaseBlocks   blocks with all that belongs to them, head            yes
//	Drop            the same goes; head                                   yes
//	Adopt           bounds, raft-applied with its configuration, hard     yes
//	                state; tail records go, see Adopt; log id when learned
//	Recover         as Adopt if blocks are ahead, else as Drop of what    yes
//	                Raft has not sealed; entries; hard state; raft-applied
//	                with its configuration; log id; owner with a new salt;
//	                the index that SetRemoved wrote goes
//	Prune           the oldest blocks go, with all that belongs to them;  no
//	                base
//	Rebase          all blocks and tail records go; base, head, entries,  yes
//	                bounds, hard state, raft-applied; log id when learned
//	MoveHorizon     bounds                                                no
//	SetRaftApplied  index and configuration; log id when learned          no
//	SetLogID        log id                                                yes
//	SetRemoved      index of the entry that removed this node             yes
//	Fill            blocks, their places and leaves, the missing blocks   yes
//	Fill, the last  records derived from the blocks, in several batches   only the last
//	                                                                      batch, which also
//	                                                                      deletes the gaps
//
// # Why a crash loses nothing that was promised
//
// All batches go through one write-ahead log in the order of their commits, and a
// sync covers everything before it. So after a crash the database has a prefix of
// the batches, at least up to the last synced one. Each batch turns a consistent
// ledger into a consistent one, so Open always finds a consistent ledger. The node
// makes a promise (an acknowledged entry, a vote, a released block) only after a
// sync.
//
// Seal needs no sync, because one batch removes the entries from the tail and adds
// their block. If that batch is lost, the entries are still in the tail and
// committed, and the next Seal makes the same block. The horizon needs no sync
// either: a crash leaves a longer view. Nor does raft-applied: Raft applies the
// same entries again.
//
// # Failure and damage
//
// After the first failed write or sync, also in Pebble's background work, the
// ledger writes nothing more to the disk. Every later write returns the failure,
// because a node that does not know the state of its disk must not vote. Reads go
// on from Pebble's memory. Only a restart recovers.
//
// Checksums detect damage: Pebble's own over its files, a CRC-32C in each of our
// records, and the block tree over blocks. Open checks all records except blocks.
// Blocks and files are checked when they are read, by CheckBlock and CheckTable, and
// by Verify. After a caller has needed damaged bytes, the next Open fails until
// Repair or a Mend has run.
//
// At the end of a file, damage looks like a write that a crash cut off, and Pebble
// then continues with an older state. Three measures distinguish the two: create
// opens a new database twice, a clean stop leaves a marker of the state, and the
// file SYNCED records how much of manifest and log was synced.
//
// # Repair
//
// Repair copies the readable records to a new database, which then replaces the
// damaged one. Missing blocks come from other members (Holes, LeafOf, Fill). Each
// must match our own leaf, or our own root if the leaf is lost too. Records that
// follow from the blocks are then derived again. Until all blocks are back there is
// no raft view, so the node can neither vote nor acknowledge. A node that lost
// records that no other member has comes back with an empty directory, under a new
// raft id.
//
// A Mend repairs an open ledger. It has the records of this node in memory, and it
// replaces the database only when the new one is whole.
//
// # Concurrency
//
// Writers of the raft view and writers of the synced view each have a mutex, which
// they hold during disk operations. Reads take the present state, which is immutable,
// and never wait for a sync. Save and ReleaseBlocks wait for each other only inside Pebble,
// which joins their syncs.
package ledger
