// Package cli is the program logmesh. It runs a node, and sends requests to
// running nodes.
//
// It follows four rules. Data goes to standard output, and messages go to
// standard error. The help of `logmesh` explains the exit statuses. An error
// says what was wrong and, if possible, what to do next. Progress bars need a
// terminal, and NO_COLOR turns colours off.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/version"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
	"github.com/logmesh/logmesh/internal/ops/config"
	"github.com/logmesh/logmesh/internal/ops/secret"
	"github.com/logmesh/logmesh/internal/ops/shell"
)

//go:generate go test -run TestGenerated . -update

// Main runs the program with the arguments and the standard streams of the process,
// and returns the exit status. release is the version that the builder chose, or empty.
func Main(release string) int {
	version.Stamp(release)
	tuneMemory()
	return start(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
}

// Exit statuses.
const (
	exitOK = iota
	exitFailure
	exitUsage
	exitRemoved  // of `run`: this node was removed from its group
	exitNoAnswer // see noAnswer
)

// app is one run of the command.
type app struct {
	in           io.Reader
	out, err     io.Writer
	flush        func(limit time.Duration) // waits until err has written its buffer; nil: it has none
	timeout      time.Duration             // of a request to a node; 0: none
	node         string                    // API address of the node to ask
	tokenFile    string                    // with the API's token
	caFile       string                    // with the certificates to trust
	passwordFile string                    // with the password of a proxy
	data         string                    // data directory, of the node to ask or to run
	config       string                    // value of --config
	flags        runFlags
	json         bool            // --json, of the command that runs
	local        bool            // --local
	rows         config.Table    // see table
	secrets      secret.Redactor // see suspects.go
	last         lastStart       // of the node to run
}

// start runs the command line args and returns the exit status.
func start(args []string, in io.Reader, out, err io.Writer) int {
	printed := &checkedOutput{to: out}
	a := &app{in: in, out: printed, err: err}
	if file, ok := out.(*os.File); ok && terminal(out) {
		a.out = safeTerminal{file}
	}
	ctx, stop := interruptible()
	defer stop()
	root := a.root()
	args = escapeText(root, args)
	a.suspectArgs(root, args)
	root.SetArgs(args)
	root.SetIn(in)
	root.SetErr(err)
	status := a.report(printed.check(root.ExecuteContext(ctx)))
	if a.flush != nil {
		a.flush(flushTimeout)
	}
	return status
}

func (a *app) root() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "logmesh",
		Short: "Replicate a key-value map, or a state machine, among peers",
		Long: `logmesh runs a node of a replicated key-value map, and operates the nodes of programs that replicate
their own state machine. A node that is behind catches up from all members at once.

The exit status of every command is one of these:

* 0: success
* 1: failure, or the answer is no. For example, the key has no value, or another one
* 2: wrong use
* 3: the node of "logmesh run" was removed from its group
* 4: the answer is not known. No node, leader or majority answered, or the output cannot be written`,
		Example: `  logmesh run --found                       found a group on this machine
  logmesh run --data node2 --join TICKET …  join it: the first node prints the command
  logmesh kv put greeting hello             write through any node
  logmesh status                            who is there, who leads, who trails`,
		SilenceErrors: true,
		SilenceUsage:  true,

		DisableAutoGenTag: true, // the manual does not name its generator
	}
	cmd.SetFlagErrorFunc(flagError)
	parent(cmd,
		a.runCommand(), a.relayCommand(), a.statusCommand(), a.topCommand(), a.syncCommand(), a.peersCommand(),
		a.membersCommand(), a.replicasCommand(), a.leaveCommand(), a.kvCommand(), a.tableCommand(), a.meshCommand(), a.keyCommand(),
		a.ticketCommand(), a.accessCommand(), a.tokenCommand(), a.tuneCommand(), a.clockCommand(), a.benchCommand(),
		a.logCommand(), a.verifyCommand(), a.backupCommand(), a.replacingLog(a.restoreCommand(), "join"),
		a.replacingLog(a.recoverCommand()), a.configCommand(),
		a.doctorCommand(), a.supportCommand(), a.versionCommand(), a.manualCommand(),
	)
	cmd.SetOut(a.out)
	cmd.InitDefaultCompletionCmd()
	cmd.InitDefaultHelpCmd()
	for _, c := range cmd.Commands() {
		switch c.Name() {
		case "completion":
			parent(c)
		case "help":
			c.Run, c.RunE = nil, helpOf
		}
	}
	return cmd
}

// helpOf shows the help of the command that args name.
func helpOf(cmd *cobra.Command, args []string) error {
	about, rest, err := cmd.Root().Find(args)
	if err != nil {
		return err
	}
	if about.HasSubCommands() {
		return about.RunE(about, rest) // the help, or an error for an unknown command
	}
	return about.Help()
}

// slowAnswer is the time after which a command says that it waits for the node.
const slowAnswer = 3 * time.Second

// request completes a command that makes one request to a node.
func (a *app) request(cmd *cobra.Command, do func(ctx context.Context, c *api.Client, args []string) error) *cobra.Command {
	return a.stream(cmd, func(ctx context.Context, c *api.Client, args []string) error {
		ctx, cancel := a.limit(ctx)
		defer cancel()
		slow := time.AfterFunc(slowAnswer, func() { a.say("waiting for an answer; `logmesh status` shows what the node waits for") })
		defer slow.Stop()
		return do(ctx, c, args)
	})
}

// stream is request without a timeout.
func (a *app) stream(cmd *cobra.Command, do func(ctx context.Context, c *api.Client, args []string) error) *cobra.Command {
	a.withSettings(cmd, forClient)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := a.client()
		if err != nil {
			return err
		}
		defer c.Close()
		return do(cmd.Context(), c, args)
	}
	return cmd
}

// client makes a client of the node that the flags name.
func (a *app) client() (*api.Client, error) {
	addr, err := a.apiAddr()
	if err != nil {
		return nil, noAnswer{err}
	}
	c, err := a.clientOf(addr)
	if err != nil {
		return nil, noAnswer{err}
	}
	return c, nil
}

// clientOf makes a client of the node at addr, with the token if there is one. If
// the address and the token come from a node.json, the client sends requests only
// to the run that wrote that file, and not to another process at the same address.
func (a *app) clientOf(addr string) (*api.Client, error) {
	c, err := api.NewClient(addr)
	if err != nil {
		return nil, usageError{err}
	}
	file := a.runAt(addr)
	if path := a.tokenOf(addr); path != "" {
		token, err := api.ReadToken(path)
		if err != nil && a.tokenFile != "" { // without the node's file, the directory may do
			return nil, err
		}
		c.UseToken(token)
	}
	if a.node == "" || a.tokenFile == "" && (file.Token != "" || a.data != "") {
		c.Expect(file.Instance)
		if dir, err := a.nodeData(); err == nil && file.API != "" {
			c.WhenGone(fmt.Sprintf("the node of %s has ended without stopping; start it with `%s`", dir, shell.Line("logmesh", "run", "--data", dir)))
		}
	}
	if err := a.useFiles(c); err != nil {
		return nil, err
	}
	return c, nil
}

// useFiles gives a client the CA and the password of the settings.
func (a *app) useFiles(c *api.Client) (err error) {
	if a.caFile != "" {
		err = c.UseCAFile(a.caFile)
	}
	switch {
	case a.passwordFile == "":
	case !exists(a.passwordFile): // see redactMissing
		return errors.Join(err, hinted(errors.New("the file of --password-file is missing"), "name a file that has the line USER:PASSWORD"))
	default:
		return errors.Join(err, c.UsePasswordFile(a.passwordFile))
	}
	return err
}

// tokenOf returns the file with the token for the node at addr: --token-file, or
// the file that the node.json of an older node names. It is empty if there is none.
func (a *app) tokenOf(addr string) string {
	if file := a.runAt(addr); a.tokenFile == "" && !file.Owner { // that file may have changed since the node's start
		return file.Token
	}
	return a.tokenFile
}

// runAt returns the node.json of --data or of the default directory if it has the
// address addr, or else an empty one.
func (a *app) runAt(addr string) api.NodeFile {
	dir, err := a.nodeData()
	if err != nil {
		return api.NodeFile{}
	}
	file, err := api.ReadNodeFile(dir)
	if err != nil || file.API != addr {
		return api.NodeFile{}
	}
	return file
}

// nodeData returns the data directory of the node: --data, or the default.
func (a *app) nodeData() (string, error) {
	if a.data != "" {
		return a.data, nil
	}
	return defaultData()
}

// apiAddr returns --node, or the address in the node.json of --data or of the
// default directory, or the default address.
func (a *app) apiAddr() (string, error) {
	if a.node != "" {
		return a.node, nil
	}
	dir, err := a.nodeData()
	if err != nil {
		return defaultAPI, nil //nolint:nilerr // without a home directory there is no node.json
	}
	file, err := api.ReadNodeFile(dir)
	switch {
	case err == nil:
		return file.API, nil
	case a.data == "" && errors.Is(err, os.ErrNotExist):
		return defaultAPI, nil
	case errors.Is(err, os.ErrNotExist):
		if err := groupdir.CheckFormats(dir); err != nil {
			return "", fmt.Errorf("no node runs in %s: %w", dir, err)
		}
		return "", hinted(fmt.Errorf("no node runs in %s: it has no %s", dir, api.NodeFileName),
			"start it with `logmesh run --data %s`; if the directory belongs to a program with package admin, reach that with --node ADDRESS", shell.Quote(dir))
	}
	return "", err
}

// limit bounds a request by --timeout.
func (a *app) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	return withTimeout(ctx, a.timeout)
}

// writeTimeout returns the limit for a write of some bytes: --timeout, whose default grows with the size.
func (a *app) writeTimeout(bytes int) time.Duration {
	if a.table().Lookup("timeout").Given() {
		return a.timeout
	}
	return a.timeout + transport.ExtraTime(int64(bytes))
}

// withTimeout is context.WithTimeout, but 0 means no limit.
func withTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if d <= 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, d)
}

// say writes a line to standard error, without secrets.
func (a *app) say(format string, args ...any) { a.tell(secret.Redact(fmt.Sprintf(format, args...))) }

// tell writes a line to standard error. It escapes text from other nodes.
func (a *app) tell(line string) {
	_, _ = fmt.Fprintln(a.err, show.Escape(line)) // there is no place to report this error
}

// oneRequest is the time in which several signals count as one request to stop.
// timeout(1), make and shells signal a process, and then its whole group.
const oneRequest = 100 * time.Millisecond

// interruptible returns a context that ends with Ctrl-C, SIGTERM, or SIGHUP, which comes
// when the terminal is closed. A second Ctrl-C or SIGTERM ends the process at once.
func interruptible() (context.Context, func()) {
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // nohup(1) ignores it
		signal.Notify(signals, syscall.SIGHUP)
	}
	done := make(chan struct{})
	go handleSignals(signals, done, cancel, func() { os.Exit(exitFailure) })
	return ctx, func() {
		signal.Stop(signals)
		close(done)
		cancel()
	}
}

// handleSignals calls stop at the first signal, and exit at a later one that asks again.
func handleSignals(signals <-chan os.Signal, done <-chan struct{}, stop, exit func()) {
	var first time.Time
	for {
		select {
		case s := <-signals:
			switch {
			case first.IsZero():
				first = time.Now()
				stop()
			case s != syscall.SIGHUP && time.Since(first) > oneRequest:
				exit()
			}
		case <-done:
			return
		}
	}
}
