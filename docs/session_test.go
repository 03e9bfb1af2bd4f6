//go:build unix

package docs_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// reportTime is left at the end of the test's time, for the report of a shell that hangs. Until
// then a block may take as long as it needs: it may build a program on a slow machine.
const reportTime = 20 * time.Second

// session is a document's shells in one directory.
type session struct {
	t      *testing.T
	dir    string
	env    []string
	ctx    context.Context // ends reportTime before the tests' time
	shells map[string]*shell
	last   *shell // that of the block before
	said   []*shell
	ports  map[string]string // the free address for each one that matches fixedPort
}

func newSession(t *testing.T, bin string, checkout bool) *session {
	s := &session{t: t, ctx: t.Context(), dir: t.TempDir(), shells: map[string]*shell{}, ports: map[string]string{}}
	if deadline, ok := t.Deadline(); ok {
		var cancel context.CancelFunc
		s.ctx, cancel = context.WithDeadline(s.ctx, deadline.Add(-reportTime))
		t.Cleanup(cancel)
	}
	top, err := filepath.Abs(repository)
	require.NoError(t, err)
	hidden := filepath.Join(s.dir, ".home")
	require.NoError(t, os.MkdirAll(filepath.Join(hidden, "data"), 0o700))
	// The node that is asked if none is named: the one in node1.
	require.NoError(t, os.Symlink(filepath.Join(s.dir, "node1"), filepath.Join(hidden, "data", "logmesh")))
	require.NoError(t, os.Mkdir(filepath.Join(s.dir, "bin"), 0o700))
	require.NoError(t, os.Symlink(bin, filepath.Join(s.dir, "bin", "logmesh")))
	if checkout {
		linkRepository(t, s.dir)
	} else {
		require.NoError(t, os.Symlink(top, filepath.Join(s.dir, "logmesh")))
	}
	ours := func(setting string) bool { return strings.HasPrefix(setting, "LOGMESH_") }
	s.env = append(slices.DeleteFunc(os.Environ(), ours),
		"PATH="+filepath.Join(s.dir, "bin")+string(os.PathListSeparator)+os.Getenv("PATH"),
		"GOPATH="+goEnv(t, "GOPATH"), "GOMODCACHE="+goEnv(t, "GOMODCACHE"), "GOCACHE="+goEnv(t, "GOCACHE"),
		"GOFLAGS=-mod=mod -ldflags=-w", "GOWORK=off", "GONOSUMDB=*",
		"HOME="+hidden, "XDG_DATA_HOME="+filepath.Join(hidden, "data"), "XDG_CONFIG_HOME="+filepath.Join(hidden, "config"),
		"XDG_STATE_HOME="+filepath.Join(hidden, "state"),
		"NO_COLOR=1", "LOGMESH_HTTP=127.0.0.1:0")
	if strings.HasSuffix(t.Name(), "/relay.md") { // a relay would take a port of all interfaces
		s.env = append(s.env, "LOGMESH_LISTEN=/ip4/127.0.0.1/tcp/0")
	}
	t.Cleanup(s.close)
	return s
}

func goEnv(t *testing.T, name string) string {
	out, err := exec.Command("go", "env", name).Output()
	require.NoError(t, err)
	return strings.TrimSpace(string(out))
}

// play goes through the blocks of a document.
func (s *session) play(blocks []fence) {
	for _, b := range blocks {
		switch {
		case b.norun:
		case b.file != "":
			s.write(b)
		case b.language == "sh":
			s.run(b)
		case b.language == "text" && s.last != nil:
			s.expect(b)
		}
	}
}

// write writes a file of the document, in the foreground's directory. A module that
// replaces logmesh by a checkout beside it gets this one.
func (s *session) write(b fence) {
	s.t.Helper()
	path := filepath.Join(s.shell("").cwd(), b.file)
	require.NoError(s.t, os.MkdirAll(filepath.Dir(path), 0o700))
	top, err := filepath.Abs(repository)
	require.NoError(s.t, err)
	text := strings.ReplaceAll(b.text, "=> ../logmesh\n", "=> "+top+"\n")
	require.NoError(s.t, os.WriteFile(path, []byte(text), 0o600))
}

// run runs a block in its shell: in the foreground to its end.
func (s *session) run(b fence) {
	s.t.Helper()
	sh := s.shell(b.terminal)
	sh.interrupt(s.t)
	sh.start(s.t, s.env, s.fill(b.text))
	s.last = sh
	if b.terminal != "" {
		return
	}
	err := sh.wait(s.ctx)
	require.NoError(s.t, err, "line %d:\n%s\nsaid:\n%s\n%s", b.line, b.text, sh.output(), s.others(sh))
}

// placeholders has what a command may have in place of a text that was printed before. The first group matches the text.
var placeholders = map[string]*regexp.Regexp{
	"logmesh1:…": regexp.MustCompile(`(logmesh1:[A-Za-z0-9_-]{20,})`),
	"lmpass_…":   regexp.MustCompile(`(lmpass_[0-9a-f]+)`),
	"/ip4/203.0.113.7/tcp/4001/p2p/12D3KooW…": regexp.MustCompile(`join with .* --join (/\S+)`),
}

// fixedPort matches the addresses that stand for free ports.
var fixedPort = regexp.MustCompile(`127\.0\.0\.1:800[1-9]\b`)

// freePort returns the address that this session uses in place of a fixed one.
func (s *session) freePort(fixed string) string {
	if s.ports[fixed] == "" {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(s.t, err)
		s.ports[fixed] = l.Addr().String()
		require.NoError(s.t, l.Close())
	}
	return s.ports[fixed]
}

// fill replaces each placeholder by the text that was printed last, and each fixed port by a free one.
func (s *session) fill(script string) string {
	s.t.Helper()
	for placeholder, text := range placeholders {
		for _, sh := range slices.Backward(s.said) {
			if all := text.FindAllStringSubmatch(sh.output(), -1); len(all) > 0 {
				script = strings.ReplaceAll(script, placeholder, all[len(all)-1][1])
			}
		}
		require.NotContains(s.t, script, placeholder, "nothing of the kind was printed before")
	}
	return fixedPort.ReplaceAllStringFunc(script, s.freePort)
}

// expect waits until the last block's shell has printed a text.
func (s *session) expect(b fence) {
	s.t.Helper()
	want := pattern(b.text)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for ; ; <-tick.C {
		ended := s.last.ended()
		if want.MatchString(plain(s.last.output())) {
			return
		}
		if ended || s.ctx.Err() != nil {
			require.Fail(s.t, fmt.Sprintf("line %d: not said:\n%s\nbut:\n%s\n%s", b.line, b.text, s.last.output(), s.others(s.last)))
		}
	}
}

// others returns the output of the other shells, which may show the cause of a
// failure.
func (s *session) others(but *shell) string {
	var out strings.Builder
	for name, sh := range s.shells {
		if sh != but {
			fmt.Fprintf(&out, "terminal %q said:\n%s\n", name, sh.output())
		}
	}
	return out.String()
}

func (s *session) shell(name string) *shell {
	sh := s.shells[name]
	if sh == nil {
		sh = &shell{dir: s.dir, place: filepath.Join(s.dir, ".home", "cwd"+name)}
		s.shells[name] = sh
	}
	s.said = append(slices.DeleteFunc(s.said, func(x *shell) bool { return x == sh }), sh)
	return sh
}

// close interrupts what still runs, and ends a testnet that the document did not end.
func (s *session) close() {
	for _, sh := range s.shells {
		sh.interrupt(s.t)
	}
	down := exec.Command(filepath.Join(repository, "testnet", "down.sh"))
	down.Env = s.env
	out, err := down.CombinedOutput()
	require.NoError(s.t, err, "%s", out)
}

// shell runs scripts one after the other, in the directory that the one before
// left.
type shell struct {
	dir   string // in which it begins
	place string // file with the directory it is in
	cmd   *exec.Cmd
	out   *buffer
	done  chan struct{} // closed when cmd has ended
	err   error         // of cmd, then
}

func (sh *shell) cwd() string {
	if dir, err := os.ReadFile(sh.place); err == nil {
		return strings.TrimSpace(string(dir))
	}
	return sh.dir
}

// start starts a script in a process group of its own, as a terminal does.
func (sh *shell) start(t *testing.T, env []string, script string) {
	t.Helper()
	sh.out, sh.done = &buffer{}, make(chan struct{})
	sh.cmd = exec.Command("bash", "-e", "-c", "trap 'pwd >\"$PLACE\"' EXIT\n"+script)
	sh.cmd.Dir, sh.cmd.Env = sh.cwd(), append(slices.Clone(env), "PLACE="+sh.place)
	sh.cmd.Stdout, sh.cmd.Stderr = sh.out, sh.out
	sh.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	sh.cmd.WaitDelay = longtest.Patience
	require.NoError(t, sh.cmd.Start())
	go func() {
		sh.err = sh.cmd.Wait()
		close(sh.done)
	}()
}

func (sh *shell) output() string {
	if sh.out == nil {
		return ""
	}
	return sh.out.String()
}

func (sh *shell) ended() bool {
	select {
	case <-sh.done:
		return true
	default:
		return false
	}
}

var errTooLong = errors.New("it takes too long")

func (sh *shell) wait(ctx context.Context) error {
	select {
	case <-sh.done:
		return sh.err
	case <-ctx.Done():
		return errTooLong
	}
}

// interrupt is Ctrl-C for what runs; what does not end then is killed.
func (sh *shell) interrupt(t *testing.T) {
	t.Helper()
	if sh.cmd == nil || sh.ended() {
		return
	}
	group := -sh.cmd.Process.Pid
	_ = syscall.Kill(group, syscall.SIGINT)
	ctx, cancel := context.WithTimeout(context.Background(), longtest.Patience)
	defer cancel()
	if sh.wait(ctx) == errTooLong { //nolint:errorlint // ours
		_ = syscall.Kill(group, syscall.SIGKILL)
		<-sh.done
		t.Errorf("not ended %v after an interrupt:\n%s", longtest.Patience, sh.output())
	}
}

// buffer is a bytes.Buffer for one writer and any readers.
type buffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
