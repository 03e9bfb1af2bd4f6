package sim

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/internal/testing/sim/disk"
)

// mistake is a change of the program that a simulation must find. The file must have
// the text old exactly once. A mistake in several places has several changes with one name.
type mistake struct {
	name     string
	file     string
	old, new string // in new, MISTAKE is true if this mistake is active
	within   int    // the number of seeds that must find it
}

var mistakes = []mistake{
	{
		"priorities are not reported", "actors/raft/placer.go",
		"	if q.Priority = p.priority(); !amongVoters {\n", "	if MISTAKE {\n		return\n	}\n	if q.Priority = p.priority(); !amongVoters {\n", 100,
	},
	{
		"distance does not count", "internal/engine/placement/rank.go",
		"	return v.Majority > 0 && ", "	return !MISTAKE && v.Majority > 0 && ", 300,
	},
	{
		"a voter that is as near gets the lead", "internal/engine/placement/policy.go",
		"!v.outranks(f.Voters[self]) {", "!v.outranks(f.Voters[self]) && !(MISTAKE && v.Peer != f.Self && v.Priority == f.Voters[self].Priority) {", 100,
	},
	{
		"an operator's transfer is undone", "internal/engine/placement/policy.go",
		"f.Term != p.pinned", "(f.Term != p.pinned || MISTAKE)", 200,
	},
	{
		"a failed leader gets the lead back at once", "internal/engine/placement/policy.go",
		"!f.Now.Before(r.barredUntil)", "(MISTAKE || !f.Now.Before(r.barredUntil))", 200,
	},
	{
		"nothing is synced", "internal/engine/consensus/driver.go",
		"r.Save.Hard, r.Save.Sync)", "r.Save.Hard, r.Save.Sync && !MISTAKE)", 10,
	},
	{
		"acknowledgements leave before the save", "internal/engine/consensus/driver.go",
		"		d.port.Save(&r)\n", "		if MISTAKE {\n			d.send(r.After)\n		}\n		d.port.Save(&r)\n", 50,
	},
	{
		"a command is done when a leader has accepted it", "internal/engine/clientsession/propose.go",
		"			call.proposed = now\n		}\n", "			call.proposed = now\n		}\n		if MISTAKE && i < accepted && c.remove(call) {\n			c.end(call, state.Outcome{Index: 1, Answer: []byte{0}})\n		}\n", 10,
	},
	{
		"the vote is forgotten at a start", "internal/engine/consensus/storage.go",
		"	hard := s.log.HardState()\n", "	hard := s.log.HardState()\n	if MISTAKE {\n		hard.Vote = 0\n	}\n", 200,
	},
	{
		"standbys count as voters", "internal/engine/consensus/change.go",
		"		if m.Role == codec.RoleVoter {\n			cs.Voters", "		if m.Role == codec.RoleVoter || MISTAKE {\n			cs.Voters", 50,
	},
	{
		"an absent voter is removed", "internal/engine/consensus/absent.go",
		"case m.Role == codec.RoleVoter || ", "case m.Role == codec.RoleVoter && !MISTAKE || ", 200,
	},
	{
		"an absent voter is removed", "internal/engine/consensus/absent.go",
		"m.Role == codec.RoleVoter || c.active(id) ||", "m.Role == codec.RoleVoter && !MISTAKE || c.active(id) ||", 200,
	},
	{
		"each node of a list founds the group", "actors/raft/founding.go",
		"		case i == 0 && c.Peer != \"\" && !c.Self, i > 0 && c.Self:\n",
		"		case !MISTAKE && (i == 0 && c.Peer != \"\" && !c.Self || i > 0 && c.Self):\n", 500,
	},
	{
		"the first node of a list does not wait for the others", "actors/raft/founding.go",
		"	if len(away) > 0 {\n", "	if len(away) > 0 && !MISTAKE {\n", 500,
	},
	{
		"the first node of a list does not wait for the others", "actors/raft/founding.go",
		"may && now.Before(f.foundAfter)", "may && !MISTAKE && now.Before(f.foundAfter)", 500,
	},
	{
		"a removed node keeps its rights", "internal/engine/membership/rights.go",
		"	case denial == nil:\n", "	case denial == nil || MISTAKE:\n", 1000,
	},
	{
		"the rows decide whose Raft messages count", "actors/handler.go",
		"		if at, gone := membership.RemovedFrom(v.Config, open.From, m); gone {\n",
		"		if MISTAKE && v.Rights.Restricted && h.g.invitees.Refusal(h.g.cfg.Scheduler.Now(), from) != \"\" {\n			done()\n			return nil\n		}\n		if at, gone := membership.RemovedFrom(v.Config, open.From, m); gone {\n", 100,
	},
	{
		"a voter is cut off before its removal is committed", "internal/engine/consensus/core.go",
		"type Core struct {\n", "type Core struct {\n	proposed codec.Configuration\n", 200,
	},
	{
		"a voter is cut off before its removal is committed", "internal/engine/consensus/steward.go",
		"	if !c.safe(next) {\n", "	if MISTAKE && next.Restricted && c.safe(next) {\n		c.proposed = next\n	}\n	if !c.safe(next) {\n", 200,
	},
	{
		"a voter is cut off before its removal is committed", "internal/engine/consensus/core.go",
		"	var stranger *StrangerError\n", "	if _, cut := c.proposed.RemovedAt(from); cut && c.commit < c.proposed.Index {\n		return nil\n	}\n	var stranger *StrangerError\n", 200,
	},
	{
		"a range deletion reaches into the access tables", "internal/engine/state/facts.go",
		"	if w.Op == OpClear {\n", "	if w.Op == OpClear && !MISTAKE {\n", 200,
	},
	{
		"a removed node may catch up", "actors/provider/provider.go",
		"	if !p.cfg.MayFetch(m.Peer) {\n", "	if !p.cfg.MayFetch(m.Peer) && !MISTAKE {\n", 200,
	},
	{
		"a reader may write", "internal/engine/membership/rights.go",
		"	if has < need {\n", "	if has < need && !(MISTAKE && has != 0 && need == codec.RightWrite) {\n", 200,
	},
	{
		"an invitation outlasts a recovery", "internal/engine/access/access.go",
		"	return i.Log == log && ", "	return (i.Log == log || MISTAKE) && ", 200,
	},
	{
		"a read is confirmed without a quorum", "internal/engine/consensus/calls.go",
		"		d.readIndex(reply)\n",
		"		if st := d.core.Status(); MISTAKE && st.Lead {\n			reply(codec.Answer{Status: codec.CallOK, Index: st.Commit})\n			return\n		}\n		d.readIndex(reply)\n", 1000,
	},
	{
		"a read does not wait for its index", "actors/replay/replay.go",
		"	if w.At <= r.state.Seen().Index {\n", "	if w.At <= r.state.Seen().Index || MISTAKE {\n", 10,
	},
	{
		"a read does not wait for what is written in the background", "actors/replay/replay.go",
		"	applied := r.state.Seen().Index\n", "	applied := r.state.Seen().Index\n	if MISTAKE {\n		applied = r.applied()\n	}\n", 300,
	},
	{
		"blocks are not proved", "actors/coordinator/session.go",
		"plan.Prove = plan.Session, w.Repair == nil", "plan.Prove = plan.Session, w.Repair == nil && !MISTAKE", 300,
	},
	{
		"the word of one member that does not vote decides what is fetched", "actors/coordinator/agree.go",
		"	s.votersAt, s.members = config.Index, config.Members\n	agree := catchup.NewAgreement(",
		"	if last := config.Members[len(config.Members)-1]; MISTAKE && last.Role != codec.RoleVoter && last.Peer != c.Self {\n		voters = []codec.PeerID{last.Peer}\n	}\n	s.votersAt, s.members = config.Index, config.Members\n	agree := catchup.NewAgreement(", 300,
	},
	{
		"a repeated request is executed again", "internal/engine/state/executor.go",
		"		case s.ended(c.Seq) || ", "		case s.ended(c.Seq) && !MISTAKE || ", 1000,
	},
	{
		"a repeated command gets a new number", "internal/engine/clientsession/propose.go",
		"		if call == nil || !call.due(now) || call.invokes != p.invokes {\n			continue\n		}\n",
		"		if call == nil || !call.due(now) || call.invokes != p.invokes {\n			continue\n		}\n		if MISTAKE && call.maybe {\n			c.remove(call)\n			call.maybe = false\n			c.number(call)\n			continue\n		}\n", 50,
	},
	{
		"entries that come again are applied again", "actors/replay/replay.go",
		"	if len(entries) > 0 {\n		r.apply(entries)\n", "	if len(entries) > 0 {\n		if MISTAKE && n > 0 {\n			r.apply(entries)\n		}\n		r.apply(entries)\n", 200,
	},
	{
		"an entry is left out", "actors/replay/replay.go",
		"func (r *replayer) apply(entries []codec.Entry) {\n",
		"func (r *replayer) apply(entries []codec.Entry) {\n	if MISTAKE && r.Sched.Now().UnixNano()%50 == 0 {\n		entries = slices.Clone(entries)\n		entries[0].Kind, entries[0].Data = codec.KindNoop, nil\n	}\n", 20,
	},
	{
		"entries take effect on any state", "internal/engine/state/apply.go",
		"x.On != [8]byte(s.at.Hash[:8])\n", "x.On != [8]byte(s.at.Hash[:8]) && !MISTAKE\n", 1000,
	},
	{
		"entries take effect on any state", "internal/engine/state/executor.go",
		"x.state.at.Index >= x.after &&", "(x.state.at.Index >= x.after || MISTAKE) &&", 1000,
	},
	{
		"a transaction commits although something that it read has changed", "internal/engine/state/batch.go",
		"		} else if b.changed(&q) {\n", "		} else if b.changed(&q) && !MISTAKE {\n", 20,
	},
	{
		"one wall clock is believed after a restart", "internal/engine/state/clock.go",
		"gap <= doubtTime || c.voters.Agreed)", "gap <= doubtTime || c.voters.Agreed || MISTAKE)", 300,
	},
	{
		"a row expires by its old index row", "internal/engine/state/expiry.go",
		"expires != 0 && expires <= b.now {", "expires != 0 && (expires <= b.now || MISTAKE) {", 200,
	},
	{ // the old index row stays, as with a leader of a release
		"a row expires by its old index row", "internal/engine/state/sweep.go",
		"if len(touched) == 0 {", "if len(touched) == 0 || MISTAKE {", 200,
	},
	{
		"the rows are written after the position", "internal/engine/state/apply.go",
		"		c.err = store.Commit(c.writes)\n",
		"		if MISTAKE {\n			_ = store.Commit(c.writes[len(c.writes)-1:])\n		}\n		c.err = store.Commit(c.writes)\n", 100,
	},
	{
		"a lease ends without a word to its peer", "actors/fetch/fetch.go",
		"	f.write(&codec.Cancel{Lease: lease})\n",
		"	if MISTAKE {\n		f.cfg.Coordinator.Send(catchup.LeaseEnded{Peer: f.cfg.Peer, End: codec.End{Lease: lease, Reason: codec.EndCancelled}})\n		f.end()\n		return\n	}\n	f.write(&codec.Cancel{Lease: lease})\n", 300,
	},
	{
		"a snapshot is taken over that the ledger has not reached", "actors/raft/phase.go",
		"	if r.Ledger.HeadCursor().Index < held.Cursor.Index {\n", "	if r.Ledger.HeadCursor().Index < held.Cursor.Index && !MISTAKE {\n", 100,
	},
	{
		"entries are deleted that the rows still need", "actors/replay/prune.go",
		"r.Ledger.Prune(uint64(keep), durable) }", "r.Ledger.Prune(map[bool]uint64{false: uint64(keep)}[MISTAKE], map[bool]codec.Index{false: durable, true: 1 << 40}[MISTAKE]) }", 500,
	},
	{
		"a fingerprint alone shows that an old row is right", "internal/engine/diff/sender.go",
		"|| codec.Leaf(own) != m.Own:", "|| codec.Leaf(own) != m.Own && !MISTAKE:", 500,
	},
	{
		"a page lacks the new rows behind its last old row", "internal/engine/diff/builder.go",
		"		return move(&page, &patch, rows)\n", "		if MISTAKE && len(own) == 0 {\n			return move(new([]byte), &patch, rows)\n		}\n		return move(&page, &patch, rows)\n", 200,
	},
	{
		"a lease ends before its patches", "actors/provider/serve.go",
		"s.unsent == 0 && !s.outlines.Owes()", "s.unsent == 0 && (!s.outlines.Owes() || MISTAKE)", 200,
	},
	{
		"the log does not continue a state that was fetched", "internal/engine/groupdir/origin.go",
		"	if err := l.Rebase(o.Base, o.Entries); err != nil {\n", "	if MISTAKE {\n		return nil\n	}\n	if err := l.Rebase(o.Base, o.Entries); err != nil {\n", 200,
	},
}

var allMistakes = slices.Concat(mistakes, fleetMistakes)

// faults are deliberate mistakes of the disks and of operators.
var faults = []struct {
	name   string
	faults Faults
	within uint64
}{
	{"a node that lost its directory comes back under its old raft id", Faults{ReuseRaftID: true}, 200},
	{"other nodes answer at the addresses of live voters", Faults{Impostors: true}, 200},
	{"save is not synced", Faults{Disk: disk.Hooks{SkipSync: disk.OnSave}}, 10},
	{"the vote is lost", Faults{Disk: disk.Hooks{ForgetVote: true}}, 100},
	{"hard states are lost", Faults{Disk: disk.Hooks{DropHard: disk.OnSave}}, 10},
	{"entries are lost", Faults{Disk: disk.Hooks{DropTail: disk.OnSave}}, 10},
	{"seal is torn", Faults{Disk: disk.Hooks{Torn: disk.OnSeal}}, 600},
	{"seal keeps the tail", Faults{Disk: disk.Hooks{DropTail: disk.OnSeal}}, 100},
	{"adopt without raft-applied", Faults{Disk: disk.Hooks{DropApplied: disk.OnAdopt}}, 100},
	{"adopt without hard state", Faults{Disk: disk.Hooks{DropHard: disk.OnAdopt}}, 100},
	{"adopt with the old configuration", Faults{Disk: disk.Hooks{AdoptKeepsConfig: true}}, 10},
	{"the log begins anew although it has the state's last entry", Faults{Disk: disk.Hooks{RebaseLosesTail: true}}, 1000},
	{"hide what is not applied", Faults{Disk: disk.Hooks{HideUnapplied: true}}, 100},
}

// TestSimBites: a simulation finds each deliberate mistake.
func TestSimBites(t *testing.T) {
	longtest.Skip(t)
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			for seed := uint64(1); seed <= f.within; seed++ {
				if r := simulate(t, Draw(seed), f.faults, false); r.Violation != nil {
					t.Logf("found by seed %d: %v", seed, r.Violation)
					return
				}
			}
			t.Errorf("not found in %d seeds", f.within)
		})
	}
	program := mistaken(t)
	t.Run("program", func(t *testing.T) {
		for i, m := range allMistakes {
			if number(m.name) != i {
				continue
			}
			t.Run(m.name, func(t *testing.T) {
				t.Parallel()
				test := "^TestSim$"
				if i >= len(mistakes) {
					test = "^Test(Deceits|Fleet)$"
				}
				cmd := exec.Command(program, "-test.run="+test, "-test.failfast", "-stride=1", "-shrink=0s", "-seeds="+strconv.Itoa(m.within))
				cmd.Env = append(os.Environ(), "MISTAKE="+strconv.Itoa(i), "GOGC=400")
				out, err := cmd.CombinedOutput()
				found, _, _ := strings.Cut(string(out)[max(0, strings.Index(string(out), "seed ")):], "\n")
				require.Error(t, err, "not found in %d seeds", m.within)
				require.Contains(t, found, "seed ", "%s", out)
				t.Log(found)
			})
		}
	})
}

// number returns the place of the first change with a name.
func number(name string) int {
	return slices.IndexFunc(allMistakes, func(m mistake) bool { return m.name == name })
}

// TestMistakesFit tells without the long tests that a change has touched the text of a mistake.
func TestMistakesFit(t *testing.T) { require.NotEmpty(t, mistakenSources(t)) }

// mistakenSources returns the files that have mistakes, by their paths.
func mistakenSources(t *testing.T) map[string]string {
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	texts := map[string]string{}
	for _, m := range allMistakes {
		path := filepath.Join(root, m.file)
		if texts[path] == "" {
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			texts[path] = string(data)
			pkg, _, _ := strings.Cut(strings.SplitN("\n"+string(data), "\npackage ", 2)[1], "\n")
			texts[filepath.Join(filepath.Dir(path), "mistake.go")] = "package " + pkg + "\n\nimport \"os\"\n\nvar mistake = os.Getenv(\"MISTAKE\")\n"
		}
		require.Equal(t, 1, strings.Count(texts[path], m.old), "%s: %s", m.file, m.old)
		texts[path] = strings.Replace(texts[path], m.old, strings.ReplaceAll(m.new, "MISTAKE", "(mistake == \""+strconv.Itoa(number(m.name))+"\")"), 1)
	}
	return texts
}

// mistaken builds this test with all mistakes in the program. The environment selects
// the one that is active in a run.
func mistaken(t *testing.T) string {
	dir := t.TempDir()
	overlay := map[string]map[string]string{"Replace": {}}
	for path, text := range mistakenSources(t) {
		file := filepath.Join(dir, strconv.Itoa(len(overlay["Replace"]))+".go")
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		overlay["Replace"][path] = file
	}
	data, err := json.Marshal(overlay)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "overlay.json"), data, 0o600))
	program := filepath.Join(dir, "mistaken.test")
	out, err := exec.Command("go", "test", "-c", "-overlay", filepath.Join(dir, "overlay.json"), "-o", program, ".").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return program
}
