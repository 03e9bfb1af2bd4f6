// Package docs tests the documents against the program. The tests run every command in
// README.md and docs/*.md, and follow every link. A client that is written from the documents
// alone decodes the bytes in wire.md, and writes to a group.
//
// # Commands
//
// A document is a session in shells that share one empty directory, with logmesh on
// the path. Its fenced blocks are taken from top to bottom:
//
//	```sh               run in a shell, line for line, until it is done. A command
//	                    that fails ends the test
//	```sh terminal=N    the same in shell N, in the background. What still runs there
//	                    from an earlier block is interrupted first, as with Ctrl-C
//	```text             what the shell of the block before has to print, in order; the
//	                    background is waited for. "…" stands for anything within a line,
//	                    a line "…" for any lines. Lines that are not mentioned may come
//	                    in front and behind
//	```sh norun         not run; norun in commands_test.go says why, for each document
//	```go file=NAME     a file of that name is written, as it stands. Other languages too
//
// The Go blocks of library.md that name no file are run by the go test of that page.
// All other blocks are not run. In a command, logmesh1:… stands for the ticket that a node
// printed last. Likewise lmpass_… stands for a pass, and /ip4/203.0.113.7/tcp/4001/p2p/12D3KooW… for
// the address of a relay. 127.0.0.1:8001 to 8009 stand for free ports.
//
// Sessions can run at the same time. Nodes use a free port for their API unless the
// command names one. HOME and the XDG directories are in the session's directory. Commands
// without --data or --node ask the node in node1.
package docs
