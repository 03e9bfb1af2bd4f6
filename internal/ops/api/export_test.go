package api

import (
	"crypto/tls"
	"log/slog"
)

// Statuses has the HTTP status of each code.
var Statuses = statusOf

// Operations returns each method of each route, as in "GET /v1/kv/{key}".
func Operations() (all []string) {
	for path, route := range routes {
		for _, method := range route.methods {
			all = append(all, method+" "+path)
		}
	}
	return all
}

// RereadEvery is the least time between two reads of a certificate's files.
const RereadEvery = rereadEvery

// Get returns the pair for a new connection.
func (c *Certificate) Get(log *slog.Logger) *tls.Certificate { return c.get(log) }

// LimitConnections lets the server have n connections. Only that limit refuses requests.
func (s *Server) LimitConnections(n int) { s.most = n }

// LimitRoom sets two limits of the server to one size, in bytes: for large bodies and answers, and for what it decodes.
func (s *Server) LimitRoom(size int64) { s.slots.large, s.slots.decoded = roomOf(size), roomOf(size) }
