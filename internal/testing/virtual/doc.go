// Package virtual holds the tests of whole nodes on networks in virtual time:
// the root package's Open and Join, with all that is below, in a testing/synctest
// bubble, on the links of p2p/p2ptest. docs/simulation.md has the method, and
// docs/performance.md the results.
//
// Processors and disks cost no virtual time. But goroutines of one instant run in any order, and
// the libraries draw random numbers. So results vary from run to run.
package virtual
