// Package actors has the actors of one group. They translate messages into steps
// of the pure cores (internal/engine/consensus, internal/engine/catchup,
// internal/engine/state) and carry out what these ask for. It promises no
// compatibility; the public API is the root package.
//
//	actor        owns                            receives                              sends
//	consensus    the Raft core, the raft view    ticks, Raft messages, calls, saved    Raft messages; committed and advance to replay; save to saver
//	saver        the synced writes of a Ready    save                                  saved to consensus
//	coordinator  a catchup.Plan per sync session offers, blocks, ends                  Fetch, Extend, Trim, Cancel to fetchers; release to storer; syncDone to consensus
//	fetcher      the sync stream to one peer     Fetch …, frames of its stream         frames; blocks and ends to coordinator
//	storer       writes to the synced view       release, releasePages                 stored to coordinator; committed and advance to replay
//	replay       the state, its applied index    committed, advance, requests, queries results to callers; entries to consensus
//	provider     the sessions of remote peers    frames of their streams               blocks to the sessions' writers
//
// system.go has the parts of the actor library that the others need. The others do not import it.
//
// An actor also receives its own timers and the answers of its own questions. They are run
// messages, which it calls.
//
// # Order
//
// Messages between two actors arrive in the order in which they were sent. Consensus first
// handles all messages in its mailbox, and then does the work of Raft. While the saver syncs,
// new proposals collect, and share the next sync.
//
// # Blocking
//
// saver and storer wait for the disk's syncs, replay for the writes of rows; consensus writes
// to the ledger without a sync. The other actors never block: separate goroutines read and
// write their streams, and run requests. While replay applies one piece of the ledger, a
// goroutine reads the next.
//
// # Limits of the mailboxes
//
//	consensus    calls: MaxCalls at once; Raft messages: maxRaft at once (the
//	             streams' readers wait); ticks: one
//	coordinator  blocks and offers of a stream: connTokens for each fetcher, and
//	             the plan's byte window; one-shot offers: maxOffers, others are
//	             dropped; new and lost bonds: not limited here
//	fetcher      frames: connTokens, then its reader waits; commands: those of the plan
//	saver        one save: consensus holds the next Ready back
//	storer       the plan's byte window
//	replay       consensus sends entries only while less than replayCredit bytes
//	             are on the way, otherwise only the index up to which replay may read;
//	             the storer does the same after waiting for room (handPatience);
//	             queries: one for each goroutine that waits for its answer
//	provider     frames: connTokens for each stream, then its reader waits; writes:
//	             each session's unsent bytes
//
// # Failure
//
// A panic in a fetcher ends that fetcher. Its peer counts as disconnected until its
// next offer, and bonded peers are asked within a second. A panic in any other actor,
// or a failed write, stops the group on this node with the reason. No actor is ever
// restarted without its state.
//
// Damage that is found in the background is repaired while the group runs: see logMend
// and rowsMend. An actor that needs damaged data stops the group. The owner opens the ledger again, which
// repairs it. A sync session for each hole then fetches the missing blocks, before Raft
// is opened.
//
// # Shutdown
//
// Group.Close stops all actors and waits for them. They reset their streams, and the
// goroutines end. The owner closes the ledger last.
package actors
