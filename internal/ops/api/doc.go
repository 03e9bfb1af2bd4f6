// Package api is a node's local HTTP interface and its client. Programs, the command
// line and monitors use it to read a node's status and its key-value machine.
// openapi.json, which a node serves at /v1/openapi.json, describes all paths.
//
// A client has the right of the node, or that of its token (Authorization: Bearer TOKEN) if that
// is lower. A token is one of the group's, or the node's own. Clients need one if the node has its
// own, or listens neither on loopback nor on a Unix socket, which only its owner can use. /livez,
// /readyz and the page, which asks for a token, need none. With a Certificate, the server speaks
// TLS and HTTP/2. A token of the group may have a scope: scope.go has the routes that accept it.
//
// A key is the percent-decoded path after /v1/kv/. Slashes need no escape. Only a key of
// dots (".", "a/../b") needs %2E, because HTTP clients resolve such paths themselves.
//
// Compare-and-swap uses HTTP's own conditions (RFC 9110, section 13). A value's ETag
// is its SHA-256 in hexadecimal, in quotes, so clients can compute it. If a condition does
// not hold, the answer is 412 and nothing is changed: PUT with If-None-Match: * never
// replaces a value.
//
// /v1/events continues after the event whose id (BOOT-N) is given. If events are missing,
// or the id is from an earlier start of the node, an event gap comes first. There can be 64
// watchers of /v1/events and /v1/live. One that does not read for 5 s is disconnected.
//
// /v1/table has rows in JSON, /v1/watch sends them and their changes, and /v1/call runs a procedure. value.Form says how
// each Go type is written in JSON. Rows need a description of their types, which programs store with their first write.
// Arguments and results need a node that runs the program. Otherwise the answer is 422.
//
// A request is carried out as it is written, or refused: request.go checks its parameters and headers, and decode.go its body.
//
// Writes of keys and calls of procedures can be repeated through any node if they have the header Idempotency-Key: a row
// with the answer is written in the same transaction, and kept for an hour.
//
// All watchers of a range share one feed, which reads and encodes each change once. A watcher keeps only an index. So a
// slow one costs no memory: it reads what it has missed from the state. If the node does not remember which rows have
// changed, the watcher gets all rows again.
//
// Every failure is JSON {"code":…,"error":…,"hint":…} with one of the codes of errors.go.
// A browser that opens the page gets it as text.
//
// Up to 2,048 clients can be connected, and fewer if the process has few files or little memory. If more
// connect, the one that has delayed the node for longest is disconnected. It may be idle,
// or slow to send a request or to read an answer. A body must arrive within 10 s
// for each 64 KiB. Large bodies and answers share a limited room: see room.go.
//
// A web page in a browser on this machine must not reach the node: see guard. The settings
// allow pages of other origins, names of proxies and a prefix of all paths.
package api
