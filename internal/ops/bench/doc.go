// Package bench measures logmesh on one machine: a catch-up, and acknowledged writes.
// `logmesh bench` uses it. docs/performance.md explains each figure.
//
// It runs whole nodes in separate processes (see package stage), which communicate over
// loopback TCP. parts lists what a process can be.
//
// The log of a catch-up does not go through consensus. Each member generates it from a
// seed and writes it into its own ledger. All get the same log.
package bench
