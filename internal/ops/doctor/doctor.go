// Package doctor examines a node from outside. It checks the node's directory and key, its
// disk, the limits of its process, its ports, and the node's reports about its group and
// peers. Each finding describes a fact and, if something is wrong, the remedy.
//
// The package does not change the node. To measure the disk, it writes a temporary file
// beside the ledgers.
package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/openfiles"
	"github.com/logmesh/logmesh/internal/engine/socket"
)

// Subject is the examined node.
type Subject struct {
	Data    string   // directory; empty: only the API is examined
	KeyFile string   // file with the group key; empty: not known
	Key     error    // why the key cannot be used; nil: it can
	Version string   // of this program; empty: not compared
	Listen  []string // multiaddrs on which the node is reached, or was at its last start
	API     string   // address of its API; empty: not known
	Guard   Guard    // of its API, at the last start

	Stored ledger.Stats // what the directory of a stopped node knows; zero: nothing, or a process has locked it

	Relay   bool  // the directory is that of `logmesh relay`, not of a node
	Running bool  // a process has locked the directory
	Stale   bool  // node.json exists, but no process
	Node    Node  // the running node; nil: it does not answer
	Silent  error // why the node does not answer

	Probes Probes
}

// Node has the requests to a running node.
type Node interface {
	Status(ctx context.Context) (logmesh.Status, error)
	Peers(ctx context.Context) ([]logmesh.PeerStatus, error)
}

// Probes measure a machine.
type Probes struct {
	Free  func(dir string) (free, total uint64, err error)
	Sync  func(dir string) (time.Duration, error) // the median of some syncs of a page
	Files func() (soft uint64, err error)         // open files of a process
	Dial  func(ctx context.Context, network, addr string) error
	BBR   func() (name string, err error) // see socket.CheckBBR

	// OtherNetwork reports whether the process behind a Unix socket is known to be in another network namespace.
	OtherNetwork func(ctx context.Context, socket string) bool
}

// Machine has the probes of this machine.
var Machine = Probes{Free: ledger.DiskSpace, Sync: syncTime, Files: openfiles.Limit, Dial: dial, BBR: socket.CheckBBR, OtherNetwork: otherNetwork}

// Examine runs all checks that are possible for the subject, from the machine to the
// group. It takes a few seconds, or until ctx ends.
func Examine(ctx context.Context, s Subject) []Finding {
	var f findings
	if s.Relay {
		s.directory(&f)
		s.files(&f)
		s.relayProcess(&f)
		return f
	}
	if s.Data != "" {
		s.directory(&f)
		s.disk(&f)
		s.key(ctx, &f)
		s.Guard.check(&f, time.Now())
		s.stored(&f)
		s.admission(&f)
	}
	s.files(&f)
	s.process(&f)
	s.ports(ctx, &f)
	if s.Node != nil {
		s.group(ctx, &f)
	}
	return f
}

// Level is the severity of a finding.
type Level string

// The levels.
const (
	OK      Level = "ok"
	Warning Level = "warning" // the node works, but there may be a problem
	Fault   Level = "fault"   // the node does not work, or will soon stop
)

// Finding is the result of one check.
type Finding struct {
	Check string `json:"check"` // stable name of the check, for example "disk space"
	Level Level  `json:"level"`
	Text  string `json:"text"`           // the fact
	Mend  string `json:"mend,omitempty"` // the remedy; empty if nothing is wrong
}

// findings collects the results of the checks.
type findings []Finding

func (f *findings) ok(check, format string, args ...any) {
	*f = append(*f, Finding{Check: check, Level: OK, Text: fmt.Sprintf(format, args...)})
}

func (f *findings) warn(check, mend, format string, args ...any) {
	*f = append(*f, Finding{Check: check, Level: Warning, Mend: mend, Text: fmt.Sprintf(format, args...)})
}

func (f *findings) fault(check, mend, format string, args ...any) {
	*f = append(*f, Finding{Check: check, Level: Fault, Mend: mend, Text: fmt.Sprintf(format, args...)})
}
