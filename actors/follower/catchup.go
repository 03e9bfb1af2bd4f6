package follower

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/replica"
)

const (
	maxSources = 4               // peers of one session
	syncRetry  = 2 * time.Second // after a session that has failed, at most

	firstPatience = time.Minute // see coordinator.Want; it doubles with each stall in a row, because the link may be very slow
	maxStalls     = 4
)

// A stage says what a replica's catch-up waits for.
type stage int

const (
	following stage = iota // there is no catch-up
	fetching               // a session runs, or has just failed
	awaiting               // a signed checkpoint
)

// catchUp asks the coordinator for sessions. Meanwhile the replica keeps its place at the parent, and takes no entries from it.
type catchUp struct {
	f *follower

	stage      stage
	want       coordinator.Want // of the last session
	sources    []codec.PeerID
	began      time.Time        // the last session
	stalls     int              // long sessions that have failed since the last success
	signed     codec.Checkpoint // the last one that a parent has sent
	useless    bool             // it is too old for this replica
	afterState bool             // the last session has brought the state, or the log behind the checkpoint is all that is missing
}

func (c *catchUp) busy() bool { return c.stage != following }

func (c *catchUp) problem() string {
	if c.stage == awaiting {
		return "waiting for the voters to sign a copy of the state"
	}
	return ""
}

// begin opens the log, or fetches the blocks that were damaged here.
func (c *catchUp) begin() {
	f := c.f
	if len(f.Ledger.Holes()) > 0 {
		f.cfg.Replay.Send(replay.Advance{To: f.Ledger.Whole()})
		c.start(coordinator.Want{Why: "blocks were damaged here", Repair: f.Ledger})
		return
	}
	c.stage = following
	if err := f.store.open(); err != nil {
		f.Fail(err)
		return
	}
	f.opened()
}

// describe changes the request of a replica that catches up.
func (c *catchUp) describe(m *codec.Follow) {
	if c.busy() {
		m.Ask, m.Time, m.State = codec.AskHeads, 0, c.stage == awaiting
	}
	if m.State && c.useless {
		m.Checkpoint = c.signed.Index
	}
}

// fetchLog fetches the blocks of the newest head.
func (c *catchUp) fetchLog() {
	head := c.f.head
	c.start(coordinator.Want{
		Why: "this replica is behind", Signed: &coordinator.Signed{Root: codec.SizedRoot{Blocks: head.Blocks, Root: head.Root}, AfterState: c.afterState},
	})
}

// lookForState asks for the state if the rows are gone or damaged, and the log cannot make them again.
func (c *catchUp) lookForState() {
	if !c.busy() && c.lacksRows() {
		c.stage, c.useless = awaiting, false
	}
}

func (c *catchUp) lacksRows() bool { return !c.f.store.present() || c.f.cfg.Replay.WantsState() }

// offered takes a checkpoint whose signatures count.
func (c *catchUp) offered(checkpoint codec.Checkpoint) {
	f := c.f
	if c.signed = checkpoint; c.stage != awaiting {
		return
	}
	replayed, _ := f.cfg.Replay.View()
	switch c.useless = checkpoint.Index < f.Ledger.Begin().Index && c.lacksRows(); {
	case c.useless:
	case checkpoint.Index <= replayed.Applied && !c.lacksRows(): // the leader has the log behind it
		c.afterState = true
		c.pause()
	default:
		if f.cfg.Places > 0 { // a feeder serves what it has fetched
			f.cfg.Replay.Send(replay.MarkWanted{At: checkpoint.Index})
		}
		c.start(coordinator.Want{
			Why: "this replica needs the state", State: true, InBackground: f.cfg.Replay.WantsState(), Signed: &coordinator.Signed{Checkpoint: checkpoint},
		})
	}
}

// start starts a session with the parent, the leader, which has each signed checkpoint, and other servers.
func (c *catchUp) start(w coordinator.Want) {
	f := c.f
	servers := replica.Servers(f.anchor.known())
	f.dice.Shuffle(len(servers), func(i, j int) { servers[i], servers[j] = servers[j], servers[i] })
	c.sources = nil
	for _, p := range append([]codec.PeerID{f.child.Parent(), f.head.Leader}, servers...) {
		if p != "" && len(c.sources) < maxSources && !slices.Contains(c.sources, p) {
			c.sources = append(c.sources, p)
		}
	}
	w.Reply, w.Patience = f.Address(), firstPatience<<min(c.stalls, maxStalls)
	c.stage, c.want, c.began = fetching, w, f.Sched.Now()
	f.publish()
	f.cfg.Coordinator.Send(w)
}

// done goes on after a session.
func (c *catchUp) done(m coordinator.Done) {
	f := c.f
	if m.Err == nil {
		c.stalls = 0
	} else if f.Sched.Now().Sub(c.began) > c.want.Patience {
		c.stalls++
	}
	switch {
	case c.want.Repair != nil && m.Err != nil:
		f.cfg.Replay.Send(replay.Flush{})
		return
	case c.want.Repair != nil:
		c.begin()
	default:
		if err := f.store.open(); err != nil {
			f.Fail(err)
		}
		c.stage, c.afterState = following, c.want.State && m.Err == nil
	}
	if m.NeedsState {
		c.stage, c.useless = awaiting, false
	}
	if m.Err != nil {
		c.pause()
	} else {
		f.renew()
	}
}

// pause lets the replica ask for entries again after a moment.
func (c *catchUp) pause() {
	c.stage = fetching
	c.f.After(syncRetry/2+time.Duration(c.f.dice.Int64N(int64(syncRetry/2))), func() {
		c.stage = following
		c.f.renew()
	})
}

// flushed lets the log begin behind damaged blocks that no peer has sent, if the rows have all that was in them.
func (c *catchUp) flushed(m replay.Flushed) {
	err := m.Err
	if err == nil {
		_, err = c.f.Ledger.Skip(m.Durable)
	}
	if err != nil {
		c.f.Logger.Warn("the log does not begin behind the damaged blocks", "err", err)
	}
	c.f.After(syncRetry, func() { c.begin(); c.f.renew() })
}

// align makes the log fit a state that has come from other nodes.
func (c *catchUp) align(m replay.AlignLog) {
	if err := groupdir.Align(c.f.Ledger, m.Origin); err != nil {
		c.f.Fail(err)
		return
	}
	c.f.cfg.Replay.Send(replay.LogAligned(m))
}
