package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/config"
)

// completeSettings adds completions for the values of settings.
func (a *app) completeSettings(cmd *cobra.Command, scope config.Scope) {
	for _, s := range a.table().Settings {
		if s.Scope&scope == 0 {
			continue
		}
		directive := map[config.Path]cobra.ShellCompDirective{
			config.NoPath: cobra.ShellCompDirectiveNoFileComp, config.Socket: cobra.ShellCompDirectiveNoFileComp,
			config.File: cobra.ShellCompDirectiveDefault, config.Directory: cobra.ShellCompDirectiveFilterDirs,
		}[s.Path]
		completeFlag(cmd, s.Name, s.Words, directive)
	}
}

// completeFlag adds completions for the values of a flag that the command has.
func completeFlag(cmd *cobra.Command, name string, words []string, directive cobra.ShellCompDirective) {
	if err := cmd.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(words, directive)); err != nil {
		panic(err) // the flag was added a moment ago
	}
}

// completionTimeout is how long a completion waits for a node. It is short, because
// a user waits.
const completionTimeout = time.Second

// completeFromNode completes a command's first argument with a list from a node. Without
// an answer there are no completions.
func (a *app) completeFromNode(list func(ctx context.Context, c *api.Client, prefix string) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		if _, err := a.configure(cmd.Flags(), forClient); err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		c, err := a.client()
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer c.Close()
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		found, _ := list(ctx, c, prefix) // a completion cannot show errors
		return found, cobra.ShellCompDirectiveNoFileComp
	}
}

// plainName matches the names that mean nothing to a shell. Some shells expand their completions.
var plainName = regexp.MustCompile(`^\w[\w.-]*$`)

// memberCompletions lists the ids and the unique names of the group's members, with their roles.
func memberCompletions(ctx context.Context, c *api.Client, _ string) (found []string, err error) {
	m, err := c.Members(ctx)
	for _, member := range m.Members {
		found = append(found, cobra.CompletionWithDesc(string(member.Peer), fmt.Sprint(member.Role)))
		if _, err := m.Find(member.Name); err == nil && plainName.MatchString(member.Name) {
			found = append(found, cobra.CompletionWithDesc(member.Name, fmt.Sprint(member.Role, " ", member.Peer.Short())))
		}
	}
	return found, err
}

// keyCompletions returns the first keys with a prefix, from this member's state.
func keyCompletions(ctx context.Context, c *api.Client, prefix string) (found []string, err error) {
	page, err := c.Scan(ctx, api.ScanQuery{Prefix: prefix, Limit: 100, KeysOnly: true, Read: api.Local})
	for _, item := range page.Items {
		found = append(found, item.Key)
	}
	return found, err
}

// directories completes arguments that are directories.
func directories(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return nil, cobra.ShellCompDirectiveFilterDirs
}

// manualCommand writes what a package of the program installs in /usr/share.
func (a *app) manualCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "manual DIR",
		Short: "Write the manual pages and the completions for a package",
		Long: `Write the manual pages, and the completions for bash, zsh and fish, to their places below DIR, which
stands for /usr/share. The pages have the date of SOURCE_DATE_EPOCH, or else of today.`,
		Example:           "  logmesh manual package/usr/share",
		Hidden:            true,
		Args:              exactArgs("DIR"),
		ValidArgsFunction: directories,
		RunE: func(cmd *cobra.Command, args []string) error {
			root := cmd.Root()
			for path, write := range map[string]func(file string) error{
				"bash-completion/completions/logmesh":    func(file string) error { return root.GenBashCompletionFileV2(file, true) },
				"fish/vendor_completions.d/logmesh.fish": func(file string) error { return root.GenFishCompletionFile(file, true) },
				"zsh/site-functions/_logmesh":            root.GenZshCompletionFile,
				"man/man1/logmesh.1": func(file string) error {
					return doc.GenManTree(root, &doc.GenManHeader{Source: "logmesh", Manual: "logmesh"}, filepath.Dir(file))
				},
			} {
				file := filepath.Join(args[0], path)
				if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), write(file)); err != nil {
					return err
				}
			}
			return nil
		},
	}
}
