// Package sim simulates a group of members from a seed: with a simulated network, disks
// that lose unsynced writes, and a virtual clock, in one goroutine. It has only test files.
//
// # What is real
//
// Each member runs an actors.Group, like the program. A process replaces the goroutines,
// timers and streams of the actors: it is the Scheduler of the group and its Port on the
// network. The ledger is the model in the package disk
// below. A test compares that model with the real one.
//
// Not simulated: the handshakes of bonds, the heads of frames, compression, a reader of a
// stream that waits for its actor, and the timeout of idle streams. The packages actors and
// p2p test these.
//
// # How time passes
//
// A timeline has the future events in order. An actor handles its messages a little after
// they arrive, and a write takes as long as the disk needs. Members
// reach each other through
//
//	datagrams  messages of Raft, progress, gossip: delayed, lost, duplicated, reordered
//	calls      a request and an answer; both may be lost
//	streams    of catch-up: in order, and whole until they are reset
//	bonds      connections while both members run and no direction is cut. They end a few
//	           seconds after a cut, unless it is a quiet one
//
// In a quarter of the seeds each member has a Link: a distance, and an uplink with a rate and a
// queue. Datagrams, calls and streams share the uplink by their sizes, and an action changes
// a link for a while. The rates are low, so that small messages fill the queues.
// TestGivenLinks shows a scenario with links that are set by hand.
//
// In some of the other seeds, short rushes of quick writes give the leader spare voters just before a fault.
//
// A crash keeps some of the writes that were not synced, oldest first. It comes at once,
// or at a stage of the member's work: before or after a write, a message, or a batch for
// the machine.
//
// # Scenarios and checks
//
// Draw makes a random Scenario from a seed: the members, who founds the group, their start times,
// the actions on them (see Action), and the operations of users. A provider that was never a voter may
// forge blocks, leaves and roots. Each link and each member has its own random source, so
// that a shortened scenario behaves almost the same.
//
// During the run the World checks that
//
//   - one member founds the group, and no voter is removed or replaced that could return;
//   - a term has one leader, and a leader has every committed entry;
//   - no member votes twice in a term;
//   - a committed entry never changes. It is synced on a majority of the voters before a
//     machine applies it;
//   - a machine gets the committed commands in order, each once, and equal logs give equal
//     digests;
//   - a session stores only committed blocks, and holds no more than its window;
//   - the horizon hides nothing that the floor keeps;
//   - only peers that forge data are excluded from a session, and honest voters state the same
//     roots;
//   - no member of a restricted group exceeds its right, and an expelled node gets nothing from
//     a member that has applied its removal;
//   - no row expires early, whatever the wall clocks show, also across restarts;
//   - no honest message is refused, and no member stops without a reason.
//
// At the end all faults are repaired, but far and slow links stay. Within the time calm every
// member must have every entry, with no work left, and serve writes and reads. The World then compares the history
// of the users with the log. Acknowledged commands are there once. Commands that were
// reported as failed are not there. Each read fits its index. Porcupine checks that the history is
// linearizable.
//
// Half of the restricted groups then have a sequel. One node continues the group from its
// directory or from a backup, invites others, and revokes them.
//
// # Replicas
//
// DrawFleet adds feeders and leaves, which crash, sleep through replacements of voters, lose their
// rights, and follow a recovery. Feeders may deceive their leaves (see deceit), and an impostor states
// false voters. A replica must store only committed entries, keep all that it has shown, and get nothing
// behind its revocation. At the end it must be current, or have stopped if it has no right.
//
// # Mistakes
//
// TestSimBites makes deliberate mistakes in the program's own source, and a simulation
// must find each.
//
// Elections use the global random source. A test seeds it too, and distributes the seeds
// over several processes.
package sim
