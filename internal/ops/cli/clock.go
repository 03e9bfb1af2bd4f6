package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/ops/api"
)

func (a *app) clockCommand() *cobra.Command {
	var corrected bool
	confirm := a.request(&cobra.Command{
		Use:   "confirm",
		Short: "Tell the group that the clock of a node is right",
		Long: `Tell the group that the wall clock of a node is right. Look at that clock first.

After an outage, the keys, tokens and tickets from before it lose its length of their lifetimes, and those
whose time has come are deleted. Delayed jobs lose it of their delay. With --corrected, all of them keep
their lifetimes. If the command is interrupted, run it again.`,
		Example: "  logmesh clock confirm               the group was down for days\n  logmesh clock confirm --corrected   the clock was wrong, and was set",
		Args:    exactArgs(),
	}, func(ctx context.Context, c *api.Client, _ []string) error {
		switch changed, err := c.ConfirmClock(ctx, !corrected); {
		case err != nil:
			return err
		case !changed:
			a.say("the group knows of no jump of the clock; nothing was changed")
		case corrected:
			a.say("the clock is confirmed; all lifetimes stay")
		default:
			a.say("the clock is confirmed; its gaps now count for lifetimes")
		}
		return nil
	})
	confirm.Flags().BoolVar(&corrected, "corrected", false, "the clock jumped because it was set, so no lifetime has passed")
	return parent(&cobra.Command{
		Use:   "clock",
		Short: "Confirm a jump of the wall clock",
		Long: `A wrong clock and a long outage look alike. So the group deletes nothing because of a jump of more than a
day, unless several voters agree on it at their start. The alert clock-gap asks you instead.`,
		Example: "  logmesh clock confirm",
	}, confirm)
}
