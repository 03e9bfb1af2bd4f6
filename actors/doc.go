// Package actors runs one group on one node. Each remote peer has a fetch actor with one request in flight. A coordinator
// merges what peers have and dispatches batches. A replay actor owns the state.
//
// Each actor has a package, and its messages are the exported types there:
//
//	package      owns                         pure core
//	fetch        the sync stream to one peer
//	coordinator  the session of a catch-up    internal/engine/catchup, which verifies each block
//	storer       the catch-up's writes
//	replay       the state                    internal/engine/state
//	provider     the sync streams of peers
//	raft         the Raft core and its log    internal/engine/consensus; internal/engine/membership for rights
//	raft/saver   the writes that Raft syncs
//	feed         the requests of replicas     internal/engine/replica
//	follower     a replica's log              internal/engine/replica; it takes the place of raft and raft/saver
//
// This package has the Group, which starts the actors and is their face to the node, and the Handler, which the network calls.
// The actors' packages promise no compatibility. The public API is the root package.
//
// # A block
//
//	provider → stream → fetch → fetch.BlockArrived → coordinator → storer.StoreBlocks → storer → replay.Actor.ApplyOrWait → replay
//
// # A write
//
//	Group.Begin → clientsession → raft.Call, on the leader → raft → replay.Execute → replay → replay.Proposal → raft
//	→ saver.Save → saver → saver.Saved → raft → replay.Actor.Apply → replay → clientsession.Client.Deliver → Group.Await
//
// # Rules
//
// An actor's fields are not exported. Others have its address, and what it publishes. No actor can run code in another: an
// actor.Callback continues only the work of the actor that made it. A function in a message is a reply, and returns at once.
//
// Messages between two actors arrive in the order in which they were sent. Each package says what bounds its mailbox, and
// when its actor waits.
//
// # Failure
//
// A panic in a fetch actor ends that actor. Its peer counts as disconnected until its next offer, and bonded peers are asked
// within a second. A panic in any other actor, or a failed write, stops the group on this node with the reason. No actor is
// ever restarted without its state.
//
// Damage that is found in the background is repaired while the group runs: the log by the Raft actor, the rows by replay. An
// actor that needs damaged data stops the group. The owner opens the ledger again, which repairs it. A sync session for each
// hole then fetches the missing blocks, before Raft is opened.
//
// # Shutdown
//
// Group.Close stops all actors and waits for them. They reset their streams, and the goroutines end. The owner closes the
// ledger last.
package actors
