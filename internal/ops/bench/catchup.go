package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/state/disk"
	"github.com/logmesh/logmesh/internal/ops/bench/stage"
)

// CatchupConfig configures the measurement of a catch-up.
type CatchupConfig struct {
	Entries int  // commands in the log
	Size    int  // bytes of the row that a command sets
	Peers   int  // members that have the log; all are voters
	Keys    int  // number of different rows
	Memory  bool // the joiner's ledger is in memory
	Log     bool // the joiner keeps the whole log, and so fetches it even if the state is smaller
	Bare    bool // also measure the bare pipeline
	Import  bool // the members write the rows in large transactions, and the joiner comes right after the last one
	Runs    int
	Writes  float64 // writes per second through the leader, before and during the catch-up; 0: none
	Profile string  // directory for CPU profiles of the last run; it is created if it is missing; empty: none

	Stage
}

// These are the limits of a CatchupConfig.
const (
	maxBenchEntries = 1 << 30
	maxRuns         = 99
	maxRow          = 1 << 20
)

// Validate returns an error that names the invalid flag.
func (c CatchupConfig) Validate() error {
	switch {
	case c.Entries < 1 || c.Entries > maxBenchEntries:
		return fmt.Errorf("--entries %d: 1 to %d are possible", c.Entries, maxBenchEntries)
	case c.Size < 1 || c.Size > maxRow:
		return fmt.Errorf("--size %d: a row has 1 to %d bytes", c.Size, maxRow)
	case c.Peers < 1 || c.Peers > codec.MaxVoters:
		return fmt.Errorf("--peers %d: 1 to %d are possible", c.Peers, codec.MaxVoters)
	case c.Runs < 1 || c.Runs > maxRuns:
		return fmt.Errorf("--runs %d: 1 to %d are possible", c.Runs, maxRuns)
	case c.Writes < 0 || c.Writes > 1e4:
		return fmt.Errorf("--writes %v: 0 to 10000 a second are possible", c.Writes)
	case c.Keys < 1:
		return fmt.Errorf("--keys %d: at least 1", c.Keys)
	case c.Import && (c.Runs > 1 || c.Writes > 0 || c.Bare || c.Memory):
		return errors.New("--import makes one run, and excludes --writes, --bare and --memory")
	}
	return nil
}

// catchup is a running measurement.
type catchup struct {
	CatchupConfig
	*stage.Stage
	spec      logSpec
	written   logSummary
	members   []*stage.Process
	addrs     []string       // of all members
	giver     *stage.Process // provider of the bare pipeline; nil: not measured
	giverAddr string         // the giver's address
}

// Catchup measures a catch-up. When it returns, all processes have ended and their
// files are deleted.
func Catchup(ctx context.Context, cfg CatchupConfig) (r CatchupResult, err error) {
	if err := cfg.Validate(); err != nil {
		return r, err
	}
	if cfg.Profile != "" {
		if err := os.MkdirAll(cfg.Profile, 0o755); err != nil {
			return r, fmt.Errorf("profiles: %w", err)
		}
	}
	s, err := cfg.Open(ctx)
	if err != nil {
		return r, err
	}
	defer func() { err = s.Close(err) }()
	c := &catchup{CatchupConfig: cfg, Stage: s}
	if err := c.prepare(); err != nil {
		return r, err
	}
	runs := make([]catchupRun, cfg.Runs)
	for i := range runs {
		if err := c.run(&runs[i]); err != nil {
			return r, err
		}
		c.Say("run %d of %d: %.0f entries/s", i+1, c.Runs, float64(c.Entries)/runs[i].full.Seconds)
	}
	if cfg.Memory {
		if err := c.localOfMember(runs); err != nil {
			return r, err
		}
	}
	return c.result(runs), nil
}

func (c *catchup) place(name string) place { return place(filepath.Join(c.Dir, name)) }

// joinerPlace returns the place of a process that fetches the log.
func (c *catchup) joinerPlace(name string) place {
	if c.Memory {
		return ""
	}
	return c.place(name)
}

func memberName(i int) string { return fmt.Sprintf("member%d", i+1) }

// prepare starts the members, each with the log in its ledger, unless an import writes the log.
func (c *catchup) prepare() (err error) {
	if c.Import {
		c.members, c.addrs, err = startVoters(c.Stage, c.Peers)
		return err
	}
	c.Say("writing the ledgers of %d members, %d entries each", c.Peers, c.Entries)
	for i := range c.Peers {
		p, err := c.Start(partMember, memberName(i))
		if err != nil {
			return err
		}
		c.members = append(c.members, p)
	}
	voters, err := stage.All[voter](c.Stage, c.members, "open", func(i int) any { return c.place(memberName(i)) })
	if err != nil {
		return err
	}
	c.spec = logSpec{Entries: c.Entries, Size: c.Size, Keys: c.Keys, Seed: 1, Voters: voters}
	logs, err := stage.All[logSummary](c.Stage, c.members, "write", stage.Same(c.spec))
	if err != nil {
		return err
	}
	c.written = logs[0]
	if c.Bare {
		if c.giver, err = c.Start(partGiver, "giver"); err != nil {
			return err
		}
		if c.giverAddr, err = stage.Do[string](c.giver, "serve", giverArgs{c.place("giver"), c.spec}); err != nil {
			return err
		}
	}
	addrs, err := stage.All[[]string](c.Stage, c.members, "start", stage.Same(c.written.Head.Last))
	if c.addrs = slices.Concat(addrs...); err != nil || c.written.Bytes < bulkLog {
		return err
	}
	return waitQuietFor(c.Stage, c.members, afterReplay)
}

// Members that have replayed a log of bulkLog bytes compact their rows and hash them. Between these chores they seem
// idle, but for less than afterReplay.
const (
	bulkLog     = 32 << 20
	afterReplay = 3 * time.Second
)

// catchupRun has the measurements of one run.
type catchupRun struct {
	full             joinResult
	sync             *logmesh.SyncStatus
	bare, raw, local run
	before, during   []float64 // durations of the leader's writes, in seconds
}

// run makes each measurement once, one after the other. Before each, it waits until the
// other processes have no more work.
func (c *catchup) run(r *catchupRun) error {
	busy := c.members
	steps := []func(*catchupRun) error{c.full, c.raw}
	if !c.Memory {
		steps = append(steps, c.local)
	}
	if c.Bare {
		busy = append(slices.Clone(busy), c.giver)
		steps = append(steps, c.bare)
	}
	for _, step := range steps {
		if err := waitQuiet(c.Stage, busy); err != nil {
			return err
		}
		if err := step(r); err != nil {
			return err
		}
	}
	return nil
}

func (c *catchup) bare(r *catchupRun) error {
	p, err := c.Start(partTaker, "taker")
	if err != nil {
		return err
	}
	at := c.joinerPlace("taker")
	r.bare, err = stage.Do[run](p, "take", takeArgs{Place: at, Addr: c.giverAddr, Head: c.written.Head, Profile: c.profile("bare")})
	return errors.Join(err, p.End(), os.RemoveAll(string(at)))
}

// profile returns the path of a process's profile.
func (c *catchup) profile(name string) string {
	if c.Profile == "" {
		return ""
	}
	return filepath.Join(c.Profile, name+".pprof")
}

// baselineTime is how long the leader's writes are measured before the joiner starts.
const baselineTime = 1500 * time.Millisecond

// full measures the catch-up itself and the leader's writes meanwhile.
func (c *catchup) full(r *catchupRun) error {
	p, err := c.Start(partJoiner, "joiner")
	if err == nil && c.Import {
		c.written.Head.Last, err = c.importRows()
	}
	if err == nil {
		_, err = stage.Do[none](p, "open", joinerPlace{Place: c.joinerPlace("joiner"), Peers: c.addrs})
	}
	if err != nil {
		return err
	}
	var leader *stage.Process
	if c.Writes > 0 {
		if leader, err = leaderOf(c.Stage, c.members); err != nil {
			return err
		}
		if _, err := stage.Do[none](leader, "writes", c.Writes); err != nil {
			return err
		}
		if err := c.Wait(baselineTime); err != nil {
			return err
		}
		if r.before, err = stage.Do[[]float64](leader, "took", false); err != nil {
			return err
		}
	}
	profiles := func(i int) any { return c.profile(memberName(i)) }
	if _, err := stage.All[none](c.Stage, c.members, "profile", profiles); err != nil {
		return err
	}
	r.full, err = stage.Do[joinResult](p, "join", joinArgs{Last: c.written.Head.Last, Profile: c.profile("joiner"), SteadyFrom: c.steadyFrom(), Log: c.Log})
	if err != nil {
		return err
	}
	if leader != nil {
		if r.during, err = stage.Do[[]float64](leader, "took", true); err != nil {
			return err
		}
	}
	if _, err := stage.All[none](c.Stage, c.members, "profile", stage.Same("")); err != nil {
		return err
	}
	if r.sync, err = stage.Do[*logmesh.SyncStatus](p, "synced", none{}); err != nil {
		return err
	}
	if c.Memory {
		if _, err := stage.Do[none](p, "leave", none{}); err != nil {
			return err
		}
	}
	return p.End()
}

// window is a group's window of a catch-up in bytes; see actors.Config.Window.
const window = 40 << 20

// steadyFrom returns how many commands fill the window, or 0 if that is half of the log or
// more.
func (c *catchup) steadyFrom() codec.Index {
	if c.written.Bytes < 2*window {
		return 0
	}
	return codec.Index(int64(c.Entries) * window / c.written.Bytes)
}

func (c *catchup) raw(r *catchupRun) error {
	from, err := c.Start(partRaw, "raw sender")
	if err != nil {
		return err
	}
	addr, err := stage.Do[string](from, "serve", none{})
	if err != nil {
		return err
	}
	to, err := c.Start(partRaw, "raw reader")
	if err != nil {
		return err
	}
	r.raw, err = stage.Do[run](to, "read", source{Addr: addr, Bytes: int64(r.sync.Bytes)})
	return errors.Join(err, to.End(), from.End())
}

// local measures how long a new process takes to replay the joiner's directory. The joiner
// then leaves the group.
func (c *catchup) local(r *catchupRun) (err error) {
	at := c.place("joiner")
	r.local, err = c.replay(at, true)
	return errors.Join(err, os.RemoveAll(string(at)))
}

// localOfMember is local for a joiner in memory. It uses the directory of the first
// member, which has the same log. This ends the members.
func (c *catchup) localOfMember(runs []catchupRun) error {
	for _, p := range c.members {
		if err := p.End(); err != nil {
			return err
		}
	}
	for i := range runs {
		var err error
		if runs[i].local, err = c.replay(c.place(memberName(0)), false); err != nil {
			return err
		}
	}
	return nil
}

func (c *catchup) replay(at place, leave bool) (run, error) {
	if err := os.RemoveAll(filepath.Join(groupdir.Path(string(at), name), disk.Dir)); err != nil {
		return run{}, err
	}
	p, err := c.Start(partJoiner, "joiner")
	if err == nil {
		_, err = stage.Do[none](p, "open", joinerPlace{Place: at})
	}
	if err != nil {
		return run{}, err
	}
	j, err := stage.Do[joinResult](p, "join", joinArgs{Last: c.written.Head.Last, Profile: c.profile("local")})
	if err == nil && leave {
		_, err = stage.Do[none](p, "leave", none{})
	}
	return j.run, errors.Join(err, p.End())
}

// leaderOf returns the member that leads.
func leaderOf(s *stage.Stage, members []*stage.Process) (*stage.Process, error) {
	leads, err := stage.All[bool](s, members, "leader", stage.Same(none{}))
	if i := slices.Index(leads, true); i >= 0 {
		return members[i], err
	}
	return nil, errors.Join(errors.New("no member leads any more: the machine is too busy"), err)
}

// The processes are quiet if together they use less than quietShare of one processor
// during quietInterval. After quietPatience the bench continues anyway.
const (
	quietShare    = 0.1
	busyShare     = 0.5 // more than this is a chore, which ends a quiet time
	quietInterval = 200 * time.Millisecond
	quietPatience = time.Minute
)

// waitQuiet waits until the processes have finished earlier work, such as compactions.
func waitQuiet(s *stage.Stage, processes []*stage.Process) error {
	return waitQuietFor(s, processes, quietInterval)
}

// waitQuietFor waits until the processes have been quiet for a time.
func waitQuietFor(s *stage.Stage, processes []*stage.Process, d time.Duration) error {
	before, quiet := 0.0, time.Duration(0)
	for begun := time.Now(); time.Since(begun) < quietPatience; {
		used, err := stage.All[float64](s, processes, "cpu", stage.Same(none{}))
		if err != nil {
			return err
		}
		now := 0.0
		for _, u := range used {
			now += u
		}
		switch share := (now - before) / quietInterval.Seconds(); {
		case share < quietShare:
			quiet += quietInterval
		case share >= busyShare:
			quiet = 0
		}
		if quiet >= d {
			return nil
		}
		before = now
		if err := s.Wait(quietInterval); err != nil {
			return err
		}
	}
	return nil
}
