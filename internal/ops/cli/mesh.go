package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
)

func (a *app) meshCommand() *cobra.Command {
	return parent(&cobra.Command{
		Use:   "mesh",
		Short: "Look at the streams and functions that programs offer each other",
		Example: `  logmesh mesh list
  logmesh mesh tail prices
  logmesh mesh call quote '"tea"'`,
	}, a.meshList(), a.meshTail(), a.meshCall())
}

func (a *app) meshList() *cobra.Command {
	cmd := a.request(&cobra.Command{
		Use:   "list",
		Short: "List the streams and functions of the network",
		Long: `List the streams and functions that the nodes of the network offer, and those of the node's group. The last
column has what this node itself did with them since it started.`,
		Args: exactArgs(),
	}, func(ctx context.Context, c *api.Client, _ []string) error {
		m, err := c.Mesh(ctx)
		if err != nil {
			return err
		}
		nodes := fmt.Sprintf("%s in the network", show.Plural(len(m.Nodes), "node"))
		if len(m.Services) == 0 {
			return a.print(m, []string{"no node offers a stream or function", nodes})
		}
		return a.print(m, a.tableLines(show.Mesh(m.Services), nodes))
	})
	return a.jsonFlag(cmd, "print the nodes, streams and functions as JSON")
}

// warnIfNotOffered says so if no node offers a stream or function now. The command waits for one.
func (a *app) warnIfNotOffered(ctx context.Context, c *api.Client, kind, name string, members bool) {
	m, err := c.Mesh(ctx)
	if err != nil {
		return // the next request reports it
	}
	other := ""
	for _, s := range m.Services {
		if s.Name != name || len(s.Peers) == 0 {
			continue
		}
		if s.Kind == kind && (s.Group != "") == members {
			return
		}
		other = fmt.Sprintf("; there is a %s of that name", s.Kind)
		if s.Group != "" {
			other += " for members: use --members"
		}
	}
	a.say("no node offers a %s %s%s; waiting for one", kind, show.Clean(name), other)
}

const aboutMembers = "take the one of the group's members, not of the whole network"

func (a *app) meshTail() *cobra.Command {
	members := false
	cmd := a.stream(&cobra.Command{
		Use:   "tail STREAM",
		Short: "Print the items of a stream as they come",
		Long: `Print the items of a stream as they come, until it is interrupted. A line has the node that sent the item,
a tab and the value, in CBOR's diagnostic notation. Items that the command missed are reported on standard error.`,
		Example: "  logmesh mesh tail prices\n  logmesh mesh tail logs --members --json",
		Args:    exactArgs("STREAM"),
	}, func(ctx context.Context, c *api.Client, args []string) error {
		a.warnIfNotOffered(ctx, c, "stream", args[0], members)
		for item, err := range c.MeshTail(ctx, args[0], members) {
			if ctx.Err() != nil {
				return nil // Ctrl-C ends it
			}
			if err != nil {
				return err
			}
			if item.Missed > 0 {
				a.say("%s items of %s are missing here", show.Count(item.Missed), item.Peer.Short())
			}
			if a.json {
				err = a.encode(item)
			} else {
				_, err = fmt.Fprintf(a.out, "%s\t%s\n", item.Peer.Short(), item.Value)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	cmd.Flags().BoolVar(&members, "members", false, aboutMembers)
	return a.jsonFlag(cmd, "print {peer, value, missed} for each item, with the value as text in that notation")
}

func (a *app) meshCall() *cobra.Command {
	call := api.MeshCall{}
	cmd := a.request(&cobra.Command{
		Use:   "call FUNCTION [ARGUMENT]",
		Short: "Call a function, and print its results",
		Long: `Call a function on one of the nodes that serve it. The argument is JSON; without one it is null. Each result is a
line, in CBOR's diagnostic notation.`,
		Example: `  logmesh mesh call quote '"tea"'
  logmesh mesh call resize '{"Width": 20, "Height": 10}'`,
		Args: func(cmd *cobra.Command, args []string) error {
			return exactArgs([]string{"FUNCTION", "ARGUMENT"}[:min(max(len(args), 1), 2)]...)(cmd, args)
		},
	}, func(ctx context.Context, c *api.Client, args []string) error {
		call.Function = args[0]
		if len(args) > 1 {
			call.Argument = json.RawMessage(args[1])
			if !json.Valid(call.Argument) {
				return hinted(usagef("the argument %s is not JSON", args[1]), `a text needs quotes of its own: '"%s"'`, strings.Trim(args[1], `"'`))
			}
		}
		a.warnIfNotOffered(ctx, c, "function", args[0], call.Members)
		for item, err := range c.MeshCall(ctx, call) {
			if err != nil {
				return err
			}
			if _, err := fmt.Fprintln(a.out, item.Value); err != nil {
				return err
			}
		}
		return nil
	})
	cmd.Flags().BoolVar(&call.Members, "members", false, aboutMembers)
	return cmd
}
