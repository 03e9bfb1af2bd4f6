package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
)

func (a *app) accessCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "access",
		Short: "Show and change what nodes and HTTP clients may do",
		Long: `Show what nodes, invitations and tokens may do. Every group begins open: each holder of the group key has
all rights. In a restricted group, only members may ask for anything, each within its right:

* read: catch up, read, and receive the group's streams
* write: also write, produce streams, and call and serve functions
* operate: also vote, and change members, rights, invitations and tokens`,
		Example: `  logmesh access restrict
  logmesh access set L4Nhfn --right write
  logmesh access revoke web --nodes
  logmesh access log`,
	}
	a.request(cmd, func(ctx context.Context, c *api.Client, _ []string) error {
		now, err := c.Access(ctx)
		if err != nil {
			return err
		}
		return a.showAccess(now)
	})
	return a.jsonFlag(parent(cmd, a.accessRestrict(), a.accessTrust(), a.accessID(), a.accessSet(), a.accessRevoke(), a.accessReadmit(), a.accessLog()), "print JSON")
}

func (a *app) showAccess(now logmesh.Access) error {
	var lines []string
	if now.Restricted || len(now.Tokens) > 0 {
		lines = a.tableLines(show.Access(now))
	}
	lines = append(lines, ruleLines(now.Rules)...)
	for _, i := range now.Invitations {
		if i.OldKey {
			lines = append(lines, fmt.Sprintf("the ticket of %s is useless: the group key has changed. Revoke it, and make another one", i.Name))
		}
	}
	if !now.Restricted {
		lines = append(lines, "the group is open: each holder of its key has all rights. `logmesh access restrict` changes that")
	}
	return a.print(now, lines)
}

func (a *app) accessRestrict() *cobra.Command {
	return a.request(&cobra.Command{
		Use:   "restrict",
		Short: "Restrict the group to its members",
		Long: `Restrict the group to its members. Voters and standbys keep all rights, and observers may read and write.
New nodes need an invitation: see ` + "`logmesh ticket --help`" + `.

There is no way back, and older versions of the program cannot take part any more. The command is refused if a
member runs one.`,
		Example: "  logmesh access restrict",
		Args:    exactArgs(),
	}, func(ctx context.Context, c *api.Client, _ []string) error {
		a.say("restricting the group: older versions of the program will not be able to open the directories of its members")
		now, err := c.ChangeAccess(ctx, "restrict", api.AccessRequest{})
		if err != nil {
			return err
		}
		return a.showAccess(now)
	})
}

func (a *app) accessSet() *cobra.Command {
	var q api.AccessRequest
	cmd := a.request(&cobra.Command{
		Use:   "set PEER --right RIGHT",
		Short: "Change the right of a member or a replica",
		Long: `Change the right of a member or a replica. With less than operate, a voter or standby becomes an observer. The
leader refuses that if too few running voters would be left. A replica may write at most.

` + peerHelp,
		Example: "  logmesh access set L4Nhfn --right write\n  logmesh access set L4Nhfn --right read --for 7d",
		Args:    exactArgs("PEER"), ValidArgsFunction: a.completeFromNode(memberCompletions),
	}, func(ctx context.Context, c *api.Client, args []string) error {
		n, err := findNode(ctx, c, args[0])
		if err != nil {
			return err
		}
		q.Peer = n.Peer
		if q.Right == 0 {
			return usagef("--right is missing: read, write or operate")
		}
		if _, err := c.ChangeAccess(ctx, "set", q); err != nil {
			return err
		}
		a.say("%s may %v", label(n.MemberStatus), q.Right)
		return nil
	})
	rightFlag(cmd, &q.Right, "what the member may do: read, write or operate")
	cmd.Flags().Var(&span{at: &q.For}, "for", "how long an observer keeps the right, and stays a member (default: until it is removed)")
	return cmd
}

func (a *app) accessRevoke() *cobra.Command {
	var q api.AccessRequest
	cmd := a.request(&cobra.Command{
		Use:   "revoke NAME",
		Short: "End an invitation, a rule or a token",
		Long: `End an invitation, a rule or a token. The members and replicas that came by it stay, unless --nodes removes them too.

A member that left, or was removed because it was away, may return for 30 days. Its id as NAME ends that, and the
invitation by which it came.`,
		Example: "  logmesh access revoke shop\n  logmesh access revoke web --nodes",
		Args:    exactArgs("NAME"),
	}, func(ctx context.Context, c *api.Client, args []string) error {
		q.Name = args[0]
		if _, err := c.ChangeAccess(ctx, "revoke", q); err != nil {
			return err
		}
		a.say("revoked %s", q.Name)
		return nil
	})
	cmd.Flags().BoolVar(&q.RemoveNodes, "nodes", false, "also remove the members and replicas that came by the invitation")
	return cmd
}

func (a *app) accessLog() *cobra.Command {
	limit := 100
	cmd := a.request(&cobra.Command{
		Use:     "log",
		Short:   "Show who changed rights, invitations and tokens",
		Long:    "Show who changed rights, invitations and tokens. The group keeps this record for a year.",
		Example: "  logmesh access log\n  logmesh access log --limit 1000 --json",
		Args:    exactArgs(),
	}, func(ctx context.Context, c *api.Client, _ []string) error {
		log, err := c.AccessLog(ctx, limit)
		if err != nil {
			return err
		}
		return a.print(log, a.tableLines(show.AccessLog(log.Changes)))
	})
	cmd.Flags().IntVar(&limit, "limit", limit, "`number` of changes, the newest")
	return a.jsonFlag(cmd, "print JSON")
}

func (a *app) tokenCommand() *cobra.Command {
	q := api.AccessRequest{Right: logmesh.RightRead}
	var scope logmesh.Scope
	var prefixes []string
	cmd := a.request(&cobra.Command{
		Use:   "new NAME",
		Short: "Print a new token",
		Long: `Print a new token, with which HTTP clients use the API of each node. The group does not store it. ` + "`logmesh access revoke NAME`" + `
ends it.

--table, --prefix and --call give the token a scope: each request for anything else is refused. The key-value map is the
table logmesh.kv. A scope limits HTTP clients only: members and replicas hold all rows.`,
		Example: `  (umask 077; logmesh token new shop --right write >shop.token)
  sed 's/^/Authorization: Bearer /' shop.token | curl -H @- http://127.0.0.1:6171/v1/kv
  logmesh token new oslo --right read --table shop.config --prefix oslo/ --call shop.report`,
		Args: exactArgs("NAME"),
	}, func(ctx context.Context, c *api.Client, args []string) error {
		q.Name = args[0]
		if len(prefixes) > 1 || slices.Contains(prefixes, "") { // a variable of a script may be empty
			return usagef("--prefix takes one text that is not empty: leave it out for all rows of the tables")
		}
		if scope.Prefix = strings.Join(prefixes, ""); len(scope.Tables)+len(prefixes)+len(scope.Calls) > 0 {
			q.Scope = &scope
		}
		s, err := c.NewSecret(ctx, "token", q)
		if e, ok := errors.AsType[*api.Error](err); ok && strings.Contains(e.Message, `unknown field "scope"`) {
			return hinted(errors.New("this node runs an older program, which has no tokens with a scope"), "upgrade it, or ask another node")
		}
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(a.out, s.Token)
		return err
	})
	rightFlag(cmd, &q.Right, "what the clients may do: read, write or operate")
	cmd.Flags().Var(&span{at: &q.For}, "for", "how long the token is valid (default: until it is revoked)")
	cmd.Flags().StringArrayVar(&scope.Tables, "table", nil, "only the table with this `name`, as MACHINE.TABLE; can be repeated")
	cmd.Flags().StringArrayVar(&prefixes, "prefix", nil, "only the rows of these tables whose key begins with this `text`")
	cmd.Flags().StringArrayVar(&scope.Calls, "call", nil, "only the procedure with this `name`, as MACHINE.PROCEDURE; can be repeated")
	return parent(&cobra.Command{Use: "token", Short: "Tokens for HTTP clients"}, cmd)
}

// right is the value of --right.
type right struct{ at *logmesh.Right }

func rightFlag(cmd *cobra.Command, at *logmesh.Right, usage string) {
	cmd.Flags().Var(right{at}, "right", usage)
	completeFlag(cmd, "right", []string{"read", "write", "operate"}, cobra.ShellCompDirectiveNoFileComp)
}

func (r right) String() string {
	if r.at == nil || *r.at == 0 {
		return ""
	}
	return r.at.String()
}

// Type names the value in help texts.
func (r right) Type() string { return "RIGHT" }

// Set reads the name of a right.
func (r right) Set(s string) error { return r.at.UnmarshalText([]byte(s)) }

// span is the value of a flag for a length of time, as in 12h or 7d.
type span struct {
	at    *api.Span
	never string // the word for no end; empty: there is none
}

func (s *span) String() string {
	if s.at == nil || *s.at == 0 {
		return ""
	}
	return time.Duration(*s.at).String()
}

// Type names the value in help texts.
func (s *span) Type() string { return "TIME" }

// Set reads a length of time.
func (s *span) Set(given string) error {
	if s.never != "" && given == s.never {
		*s.at = logmesh.Forever
		return nil
	}
	d, err := text.Span(given)
	*s.at = api.Span(d)
	return err
}
