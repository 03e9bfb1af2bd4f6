// Package promises tests that users of both releases can upgrade, and go back.
//
//	api_test.go       Go programs compile, and their tests pass. The HTTP API has the same routes and fields.
//	commands_test.go  The program has the same commands, flags, settings and exit statuses.
//	messages_test.go  Each version decodes the messages and entries of the others.
//	library_test.go   Nodes of all versions run one group with every collection, stream and function, and the states of jobs.
//	program_test.go   The same for the program: a group is upgraded node by node, and back.
//	restrict_test.go  Restricted groups, invitations, tokens and package client work with the second release. The first keeps a group open.
//	requests_test.go  A request with an id gets its first answer under a leader of each version.
//	restart_test.go   A start after one of a release does not lose settings in silence.
//	import_test.go    Values of the first format move to a new group.
//
// The releases share one group in each test, so that another release adds little time.
//
// `.ci/run promises` installs what the tests need, and runs them. Without it, go test skips them.
package promises
