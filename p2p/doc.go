// Package p2p connects a node with the members of its groups. It has a libp2p host,
// gossip to find other nodes, bonds that prove the group key, and the streams between
// members. Only this package and package dht know libp2p. Its API uses bytes, strings and
// the types of package codec. It does not interpret the messages. It promises no
// compatibility: the project's API is the root package.
//
// docs/wire.md has the protocols, the bond, its proof and its seal, and the gossip. This
// text is about what a node does with them.
//
// # Bonds
//
// Both ends prove the group key before a node serves any other stream of the group.
// A bond ends with the last connection to the peer, when a reset code says that the
// peer has no bond, or when the peer fails a later proof. Streams end with the bond on
// which they were opened. Both sides may dial at once: a second proof of the same
// incarnation is harmless. A new incarnation ends the old bond, and the Handler gets
// Unbonded and Bonded.
//
// After a refusal, the Handler of each side gets the reason once for each peer. The next
// attempt comes after 15 s to 5 min. Log ids are compared when both sides know theirs.
// Each RaftOpen and Open carries the log id again, and Rebond compares again when ours
// becomes known.
//
// A node refuses another process with the same identity while the first one answers;
// duplicate.go explains this.
//
// # Own addresses
//
// OwnAddrs ranks the addresses of this node. Tickets, announcements and the group's
// configuration take the first 16. Peers add to them by libp2p's identify protocol: it
// names the address that a peer dialled, or that our connection comes from. The report
// of a peer counts only while the peer is a member, bonded or one of Config.Peers, and
// all reports together add 6 addresses at most. libp2p's own discovery is off: it waits
// for the same report from four different networks.
//
// # Dialling
//
// libp2p does not redial. A keeper for each peer of a group tries to bond: at once
// when the peer is new or its bond was lost, and then after waits of 100 ms to 5 s
// with jitter. Keepers of Config.Peers and of the members that Know names never stop.
// For a peer that was bonded, the keeper stops 5 minutes after the peer's last sign of
// life. For any other peer that announced the group, it stops after one minute. A node without a vote
// dials only some peers if there are many: see neighbours.go. If two
// peers discover each other, the one with the smaller id dials first. TCP is tried
// before QUIC, over which a stream is slower.
//
// # Nodes behind NAT
//
// Each node relays for the peers of its groups (relay.go), and reserves at peers that it has dialled (reservations.go).
// dial.go tries relays beside the direct addresses. paths.go then keeps the node on the best connection to each peer: it
// starts punches (punch.go), moves streams from relayed connections to direct ones, and replaces dead connections. Connections
// over loopback are left alone.
//
// # Silent peers
//
// A connection can outlive the process at its other end. So a node pings the peers from which
// nothing arrives, and those that do not answer within 1.4 to 1.8 s are silent. Bonds omits them, Call stops waiting
// for them, and Mesh.Lookup lists them last. In a crowd, and while it waits for its admission, a node gives
// most peers up to 3 s more. liveness.go explains this.
//
// # Replaced members
//
// Replaced lists the members whose processes have ended for certain. replaced.go explains how a
// voter finds out.
//
// # Replicas
//
// A node with Config.Replica has no gossip, keepers, relays or regular pings. It dials and bonds when a request needs it
// (parents.go), at the addresses that it was told (contacts.go) or has found (rediscover.go). Its bonds are no links, so the
// Handler does not hear of them: the FeedHandler of the other end does (children.go). There the connection leaves the limits of
// members and strangers (resources.go). Both ends close it when it is unused (idle.go).
//
// # Order, blocking, shutdown
//
// One goroutine for each group calls Bonded and Unbonded, in order. The Handler gets a
// peer's messages only after Bonded has returned. One goroutine reads each Raft
// stream, so RaftReceived is called in order. While it blocks, the peer's messages
// wait, first in a window of 4 MiB and then in the peer's queue. Each ServeSync and
// each Called has its own goroutine. AvailabilityAsked blocks the group's gossip: 256
// messages wait, and further ones are lost.
//
// SendRaft, Broadcast, Know, Rebond and Bonds do not wait for peers. OpenSync, Reply and
// Call wait until their context ends. Every read and write of a frame has a deadline.
// A stream may wait for the first byte of a frame for ever, but each bonded peer has
// only one stream of a kind.
//
// Group.Close ends the contexts of calls, resets all streams and leaves the topic. It
// then waits up to 10 s for the Handler's methods. It does not call Unbonded.
// Net.Close closes the groups, then gossip, then the host. Do not call either from a
// Handler.
//
// # Strangers
//
// A peer that announces the group but never proved the key may not exist. New
// identities cost nothing, so all such peers share their limits: see strangers.go. A new
// member does not depend on them: it dials the others, and gets the members from the
// peer that it joins.
package p2p
