// Package replica has the decisions about replicas: nodes that hold a verified, live copy outside the configuration.
//
//	prover.go  the head of a log, which voters sign and replicas check
//	trust.go   which signatures count, and whose configuration a replica believes
//	round.go   the leader's collection of signatures
//	child.go   which parent a replica follows
//	places.go  which replicas a parent feeds
//
// Servers are the voters and standbys. A feeder is a replica that feeds other replicas, the leaves. Feeders follow only
// servers, so there are two levels and no loops.
//
// The package is pure. The actors in actors/follower and actors/feed carry its decisions out.
package replica
