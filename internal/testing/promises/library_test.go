package promises

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/status"
)

// process is a run of the program member, which takes part in a group.
type process struct {
	t      *testing.T
	name   string
	cmd    *exec.Cmd
	in     io.WriteCloser
	out    *bufio.Reader
	addr   string
	errors string // file with its log
}

// members is a group of programs of users.
type members struct {
	t                  *testing.T
	dir                string
	running            []*process
	first, second, now string // the programs
}

// start runs a program on a directory of the group, until it is online.
func (g *members) start(name, program string, flags ...string) *process {
	g.t.Helper()
	p := &process{t: g.t, name: name, errors: filepath.Join(g.t.ArtifactDir(), name+".log")}
	args := append([]string{"run", "--data", filepath.Join(g.dir, name)}, flags...)
	if program == g.now {
		args = append(args, "--later")
	}
	for _, other := range g.running {
		args = append(args, other.addr)
	}
	p.cmd = exec.CommandContext(g.t.Context(), program, args...)
	log, err := os.OpenFile(p.errors, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(g.t, err)
	defer log.Close() //nolint:errcheck // the process has its own handle
	p.cmd.Stderr = log
	p.in, err = p.cmd.StdinPipe()
	require.NoError(g.t, err)
	out, err := p.cmd.StdoutPipe()
	require.NoError(g.t, err)
	p.out = bufio.NewReader(out)
	require.NoError(g.t, p.cmd.Start())
	line, err := p.out.ReadString('\n')
	if err != nil {
		p.fail("does not start")
	}
	p.addr = strings.TrimSpace(line)
	g.running = append(g.running, p)
	return p
}

// stop ends a process as its input ends.
func (g *members) stop(p *process) {
	g.t.Helper()
	g.running = slices.DeleteFunc(g.running, func(other *process) bool { return other == p })
	require.NoError(g.t, p.in.Close())
	if err := p.cmd.Wait(); err != nil {
		p.fail(err.Error())
	}
}

// replace runs another program on the directory of a process.
func (g *members) replace(p *process, program string) *process {
	g.t.Helper()
	g.stop(p)
	return g.start(p.name, program)
}

func (p *process) fail(what string) {
	p.t.Helper()
	log, _ := os.ReadFile(p.errors) // without it, the message is shorter
	require.FailNow(p.t, p.name+": "+what, "%s", log[max(0, len(log)-4000):])
}

// do runs a command of the program, and returns its result.
func do[T any](p *process, command string) (value T) {
	p.t.Helper()
	_, err := fmt.Fprintln(p.in, command)
	require.NoError(p.t, err)
	line, err := p.out.ReadString('\n')
	if err != nil {
		p.fail(command + ": " + err.Error())
	}
	var answer struct {
		Value json.RawMessage
		Error string
	}
	require.NoError(p.t, json.Unmarshal([]byte(line), &answer))
	if answer.Error != "" {
		p.fail(command + ": " + answer.Error)
	}
	if answer.Value != nil {
		require.NoError(p.t, json.Unmarshal(answer.Value, &value), line)
	}
	return value
}

// agree checks that all members show the same rows, and that their stored rows are equal.
func (g *members) agree(when string) {
	g.t.Helper()
	rows := do[string](g.running[0], "show")
	require.Contains(g.t, rows, "日本")
	for _, p := range g.running[1:] {
		require.Equal(g.t, rows, do[string](p, "show"), "%s: the rows of %s", when, p.name)
	}
	for _, p := range g.running {
		compared := do[status.Comparison](p, "verify")
		require.Empty(g.t, compared.Differences, when)
		require.Len(g.t, compared.Members, len(g.running), when)
	}
	g.t.Log(when)
}

// use runs all that a program can do, on each member, while a member leads.
func (g *members) use(leader *process) {
	g.t.Helper()
	do[any](leader, "lead")
	when := leader.name + " leads"
	last := uint64(0)
	for i, p := range g.running {
		do[any](p, "change "+p.name)
		token := do[uint64](p, "lock "+p.name)
		require.Greater(g.t, token, last, "%s: the token of %s", when, p.name)
		last = token
		require.Equal(g.t, 1, do[int](p, "fail "+p.name), when)
		other := g.running[(i+1)%len(g.running)]
		require.Equal(g.t, p.name+" 2", do[string](other, "work"), "%s: %s does the job that failed on %s", when, other.name, p.name)
		do[any](p, fmt.Sprint("function ", len(g.running)))
		do[any](p, fmt.Sprint("stream ", len(g.running)))
	}
	g.agree(when)
}

// cut writes until no member has the first entries, so that new members need the state.
func (g *members) cut() {
	g.t.Helper()
	from := do[uint64](g.running[0], "begin")
	do[any](g.running[0], "grow")
	for _, p := range g.running {
		require.Eventually(g.t, func() bool { return do[uint64](p, "begin") > from }, patience, 100*time.Millisecond, "%s deletes old entries", p.name)
	}
}

// useJobs lets two members end jobs in all ways, and retry those that failed on the other. Both see the same states.
func (g *members) useJobs(p, q *process) {
	g.t.Helper()
	for _, pair := range [][2]*process{{p, q}, {q, p}} {
		do[any](pair[0], "lead")
		do[any](pair[1], "tasks")
		require.Positive(g.t, do[int](pair[0], "retry"))
		states := do[string](p, "states")
		require.Equal(g.t, states, do[string](q, "states"))
		require.Regexp(g.t, `^(.*"state":"done".*"result":42.*\n.*"state":"failed".*"error":"it fails".*\n.*"state":"scheduled".*\n.*"state":"cancelled".*\n)+$`, states)
	}
}

// useOptions lets a member of today use the options of locks and jobs, while one of a release leads and does the jobs.
func (g *members) useOptions(now, released *process) {
	g.t.Helper()
	do[any](released, "lead")
	do[any](now, "try "+now.name)
	for _, text := range []string{"first", "second"} {
		require.True(g.t, do[bool](now, "urgent "+text), "the key is free")
		require.False(g.t, do[bool](now, "urgent again"), "the key is taken")
		require.Equal(g.t, text+" 1", do[string](released, "work"))
	}
	do[any](now, "recur for "+released.name)
	require.Equal(g.t, "for "+released.name+" 1", do[string](released, "work"))
}

// TestLibrary upgrades a group of programs node by node, from the first release and by way of the second, and lets nodes go
// back to both. Meanwhile the members use all collections, streams and functions. New members of each version get the
// state from the others.
func TestLibrary(t *testing.T) {
	start(t)
	g := &members{t: t, dir: t.TempDir(), first: member(t, first), second: member(t, second), now: member(t, "")}
	a := g.start("a", g.first, "--found")
	b, c := g.start("b", g.first), g.start("c", g.second)
	do[any](a, "wait 3")
	do[any](a, "fill")
	g.agree("before the upgrade")

	g.cut()
	late := g.start("late", g.now)
	g.agree("a new member gets the state of the releases")
	g.stop(late)

	do[any](a, "count")
	c = g.replace(c, g.now)
	b = g.replace(b, g.second)
	g.use(a)
	g.use(c)
	require.Positive(t, do[int](c, "later"))
	do[any](a, "lead")
	require.Positive(t, do[int](c, "later"), "the leader does not have the procedure")
	g.useOptions(c, a)
	g.useOptions(c, b)
	counted := do[int](a, "counted")
	require.Equal(t, counted+2*1000, do[int](a, "total"), "each addition is applied once")
	a = g.replace(a, g.now)
	g.use(b)
	g.useJobs(b, c)
	b = g.replace(b, g.now)

	g.cut()
	early, middle := g.start("early", g.first), g.start("middle", g.second)
	g.agree("members of the releases get the state")
	g.stop(early)
	g.stop(middle)

	c = g.replace(c, g.first)
	a = g.replace(a, g.second)
	g.use(c)
	require.Equal(t, do[string](b, "states"), do[string](a, "states"))
	for _, p := range slices.Clone(g.running) {
		g.stop(p)
	}
	for _, name := range []string{"a", "b", "c", "late", "early", "middle"} {
		log, err := os.ReadFile(filepath.Join(t.ArtifactDir(), name+".log"))
		require.NoError(t, err)
		require.NotContains(t, string(log), "stored rows cannot be used", "%s reads its rows, and does not make them again", name)
	}
}
