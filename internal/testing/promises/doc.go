// Package promises tests that users of the released version can upgrade.
//
//	api_test.go       Go programs compile, and their tests pass. The HTTP API has the same routes and fields.
//	commands_test.go  The program has the same commands, flags, settings and exit statuses.
//	messages_test.go  Each version decodes the messages and entries of the other.
//	library_test.go   Nodes of both versions run one group with every collection, stream and function.
//	program_test.go   The same for the program: a group is upgraded node by node, and back.
//	restrict_test.go  A group stays open while it has a node of the release, which refuses a restricted directory.
//	import_test.go    Values of the first format move to a new group.
//
// `.ci/run promises` installs what the tests need, and runs them. Without it, go test skips them.
package promises
