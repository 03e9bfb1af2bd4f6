package cli

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/errno"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/config"
	"github.com/logmesh/logmesh/internal/ops/shell"
	"github.com/logmesh/logmesh/p2p"
)

// usageError is a wrong use of the command line: exit status 2.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// hintedError has an error and its remedy.
type hintedError struct {
	error
	hint string
}

func (e hintedError) Unwrap() error { return e.error }

func hinted(err error, format string, args ...any) error {
	return hintedError{err, fmt.Sprintf(format, args...)}
}

// silentError sets the exit status without a message, because the command has
// printed it already.
type silentError struct{ error }

// noAnswer means that the answer is not known: the group could not be asked, or the answer could
// not be printed. Its exit status differs from that of an answer such as "there is no such key".
type noAnswer struct{ error }

func (e noAnswer) Unwrap() error { return e.error }

// unhealthy means that a node is not healthy, or does not answer: exit status 1 of "status".
type unhealthy struct{ error }

func (e unhealthy) Unwrap() error { return e.error }

// unanswered reports whether err means that the group gave no answer.
func unanswered(err error) bool {
	answers := []api.Code{api.CodeDenied, api.CodeRefused, api.CodePrecondition, api.CodeRejected, api.CodeTooLarge, api.CodeBadRequest}
	failed, ok := errors.AsType[*api.Error](err)
	return errors.As(err, new(noAnswer)) || ok && !slices.Contains(answers, failed.Code)
}

// report prints err and returns the exit status.
func (a *app) report(err error) int {
	if err == nil {
		return exitOK
	}
	config.Each(err, a.explainOne)
	switch {
	case errors.As(err, new(usageError)):
		return exitUsage
	case errors.Is(err, logmesh.ErrRemoved):
		return exitRemoved
	case errors.As(err, new(unhealthy)):
		return exitFailure
	case unanswered(err):
		return exitNoAnswer
	}
	return exitFailure
}

// explainOne prints one error and its remedy.
func (a *app) explainOne(err error) {
	if errors.As(err, new(silentError)) {
		return
	}
	message := "logmesh: " + err.Error()
	if hint, ok := errors.AsType[hintedError](err); ok {
		message += "\n  " + hint.hint
	} else if failed, ok := errors.AsType[*api.Error](err); ok && failed.Hint != "" {
		message += "\n  " + failed.Hint
	}
	a.tell(a.secrets.Text(message))
}

// flagError explains the values of a flag, or suggests the nearest flag for an
// unknown one.
func flagError(cmd *cobra.Command, err error) error {
	if wrong, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		return usageError{badFlag(wrong)}
	}
	if args := cmd.Flags().Args(); len(args) > 0 && cmd.HasSubCommands() {
		return cmd.RunE(cmd, args) // the unknown command comes first, and its flags do not matter
	}
	hint := fmt.Sprintf("see `%s --help`", cmd.CommandPath())
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
		if name := config.Nearest(unknown.GetSpecifiedName(), names); name != "" {
			hint = fmt.Sprintf("did you mean --%s?", name)
		}
		if cmd.Annotations["text"] != "" {
			hint += fmt.Sprintf(" (or, if it is text, write `%s -- …`)", cmd.CommandPath())
		}
	}
	return hinted(usageError{err}, "%s", hint)
}

// badFlag explains an invalid value of a flag. It does not show elements of lists,
// which are long and may be secret.
func badFlag(wrong *pflag.InvalidValueError) error {
	value, shown := wrong.GetFlag().Value, wrong.GetValue()
	if _, list := value.(pflag.SliceValue); list {
		shown = ""
	}
	why := config.Explain(value, wrong.Unwrap())
	if slip := text.Slip(wrong.GetValue()); slip != nil {
		why = slip
		if shown != "" {
			shown = strconv.Quote(shown)
		}
	}
	return config.Origin{Source: config.FromFlag, Name: "--" + wrong.GetFlag().Name}.Wrong(shown, why)
}

// parent adds sub-commands to a command, and an error for unknown ones. Without arguments the command
// runs its own RunE, or shows its help if it has none.
func parent(cmd *cobra.Command, subs ...*cobra.Command) *cobra.Command {
	cmd.AddCommand(subs...)
	cmd.Args = cobra.ArbitraryArgs
	own := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 && own != nil {
			return own(cmd, args)
		}
		if len(args) == 0 {
			return cmd.Help()
		}
		err := usagef("unknown command %q for `%s`", args[0], cmd.CommandPath())
		var names []string
		for _, c := range cmd.Commands() {
			if !c.IsAvailableCommand() {
				continue
			}
			names = append(names, c.Name())
			for _, below := range c.Commands() {
				if below.Name() == args[0] {
					return hinted(err, "did you mean `%s`?", below.CommandPath())
				}
			}
		}
		if name := config.Nearest(args[0], names); name != "" {
			return hinted(err, "did you mean `%s %s`?", cmd.CommandPath(), name)
		}
		return hinted(err, "commands: %s", strings.Join(names, ", "))
	}
	return cmd
}

// exactArgs requires the arguments in a command's Use line.
func exactArgs(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		hint := fmt.Sprintf("use: %s", cmd.UseLine())
		if len(args) < len(names) {
			return hinted(usagef("%s is missing", names[len(args)]), "%s", hint)
		}
		if len(args) > len(names) {
			if cmd.Flags().Lookup("join") != nil && logmesh.IsTicket(args[len(names)]) {
				hint = "a ticket belongs behind --join, or into the file of --join-file"
			}
			return hinted(usagef("unexpected argument %q", args[len(names)]), "%s", hint)
		}
		return nil
	}
}

// optionalArg allows one argument, or none.
func optionalArg(cmd *cobra.Command, args []string) error {
	return exactArgs()(cmd, args[min(1, len(args)):])
}

// explain adds the remedy to an error of the node that p runs.
func (p plan) explain(err error) error {
	var foreign *ledger.ForeignError
	var removed *logmesh.RemovedError
	var damaged *logmesh.DamagedError
	switch {
	case errors.As(err, &removed) && p.node.Replica:
		return hinted(fmt.Errorf("the group refuses this replica: %w", logmesh.ErrRemoved),
			"an operator can admit it with a new ticket of `logmesh ticket --replica --right read`: start it with that in --join-file")
	case errors.As(err, &damaged) && !damaged.Repairable && p.node.Replica:
		return hinted(err, "to fetch a new copy: %s, then start it again", shell.Line("mv", damaged.Dir, damaged.Dir+".old"))
	case errors.As(err, &removed) && removed.Revoked && errors.Is(err, logmesh.ErrNoLeader):
		return hinted(removed, "no leader says whether it may return: start it when the group has one; %s", p.recoveryHint())
	case errors.As(err, &removed) && removed.Revoked:
		return hinted(removed, "the group does not take it back, also not with an empty directory: ask an operator of the group; %s", p.recoveryHint())
	case errors.As(err, &removed) && errors.Is(err, logmesh.ErrNoLeader):
		return hinted(removed, "no leader says whether it may return: start it again when the group has one, or %s; %s", rejoinHint(removed.Dir), p.recoveryHint())
	case errors.As(err, &removed):
		return hinted(err, "%s; %s", rejoinHint(removed.Dir), p.recoveryHint())
	case errors.As(err, &foreign):
		return hinted(err, "give this node a directory of its own with --data DIR")
	case errors.As(err, &damaged) && damaged.Repairable:
		return hinted(err, "start it again: it repairs itself; if this goes on, replace the disk. `logmesh log verify DIR` lists all damage")
	case errors.As(err, &damaged) && errors.As(err, new(*ledger.DamageError)):
		return hinted(err, "%s", rejoinHint(damaged.Dir))
	case errors.As(err, &damaged):
		return hinted(err, "%s; %s", rejoinHint(damaged.Dir), p.recoveryHint())
	case errors.Is(err, ledger.ErrInUse):
		return hinted(err, "stop that process, or give this node a directory of its own with --data DIR")
	case strings.Contains(err.Error(), "exists already"):
		return hinted(err, "leave out --found")
	case errno.DiskFull(err):
		return hinted(err, "free some disk space, then start it again")
	case errors.Is(err, p2p.ErrPortTaken):
		return hinted(err, "name another with --listen, or port 0 for a free one")
	}
	return err
}

// rejoinHint explains how a node whose log must not take part any more becomes a new
// member. dir has that log.
func rejoinHint(dir string) string {
	return fmt.Sprintf("to come back as a new member: %s, then start again with --join TICKET and all flags of the first start", shell.Line("mv", dir, dir+".old"))
}

// recoveryHint explains how to recover the group from this log if no other member is left.
func (p plan) recoveryHint() string {
	return fmt.Sprintf("if no other member is left: %s", commandLine("recover", p.node.Data, p.group.Name))
}

// takesText marks a command whose arguments are free text, such as keys and values.
var takesText = map[string]string{"text": "true"}

// escapeText protects arguments such as -5 of a command that takes text. pflag would
// parse them as flags, although -h is the only short flag.
func escapeText(root *cobra.Command, args []string) []string {
	cmd, rest, err := root.Find(args)
	if err != nil || cmd.Annotations["text"] == "" {
		return args
	}
	var flags, texts []string
	for i := 0; i < len(rest); i++ {
		arg := rest[i]
		switch {
		case arg == "--":
			texts = append(texts, rest[i+1:]...)
			i = len(rest)
		case arg == "-h":
			flags = append(flags, arg)
		case strings.HasPrefix(arg, "--"):
			flags = append(flags, arg)
			f := cmd.Flags().Lookup(arg[len("--"):])
			if f != nil && f.NoOptDefVal == "" && i+1 < len(rest) { // its value follows
				i++
				flags = append(flags, rest[i])
			}
		default:
			texts = append(texts, arg)
		}
	}
	out := append(strings.Fields(cmd.CommandPath())[1:], flags...)
	return append(append(out, "--"), texts...)
}
