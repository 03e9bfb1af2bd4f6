package actor

import (
	"log/slog"
	"time"
)

// LibraryLogger returns the logger that the actor library uses.
func (s *System) LibraryLogger() *slog.Logger { return s.library.Logger() }

// Request sends a message that expects an answer.
func (a *Address) Request(m any) { a.system.library.Root.RequestFuture(a.pid, m, time.Second) }
