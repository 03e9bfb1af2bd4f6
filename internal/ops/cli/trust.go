package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/database"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/ops/admission"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/config"
	"github.com/logmesh/logmesh/internal/ops/secret"
)

func (a *app) accessTrust() *cobra.Command {
	rule := logmesh.Rule{Right: logmesh.RightRead}
	var keysFile string
	var claims []string
	cmd := a.request(&cobra.Command{
		Use:   "trust NAME",
		Short: "Admit the nodes that show a signed token",
		Long: `Make a rule by which a restricted group admits the nodes that show a signed token (JWT), with ` + "`logmesh run --credential-file`" + `.
They need no ticket and no group key. A token admits one node.

The members fetch the keys of --issuer when they need them. With --keys the group stores the keys, and fetches
nothing. The command replaces a rule with the same name, and its nodes stay. ` + "`logmesh access revoke NAME`" + ` ends it.`,
		Example: `  logmesh access trust pods --keys cluster.jwks --audience shop --claim sub=system:serviceaccount:shop:till --replica
  logmesh access trust servers --issuer https://issuer.example --audience shop --claim sub=server --right operate`,
		Args: exactArgs("NAME"),
	}, func(ctx context.Context, c *api.Client, args []string) (err error) {
		rule.Name = args[0]
		if rule.Claims, err = parseClaims(claims); err != nil {
			return err
		}
		if rule.Keys, err = readPublicKeys(keysFile); err != nil {
			return fmt.Errorf("--keys: %w", err)
		}
		if rule, err = admission.CheckRule(rule); err != nil { // here too, so that no private key is sent
			return hinted(usagef("the rule: %v", err), "a rule needs --issuer or --keys, and --audience and --claim")
		}
		if _, err := c.Trust(ctx, rule); err != nil {
			return err
		}
		a.say("%s", ruleLines([]logmesh.Rule{rule})[0])
		return nil
	})
	flags := cmd.Flags()
	flags.StringVar(&rule.Issuer, "issuer", "", "the claim iss of the tokens. Without --keys, the `URL` at which the members find the keys")
	flags.StringVar(&keysFile, "keys", "", "`file` with the issuer's public keys, as a JWK set or in PEM")
	flags.StringVar(&rule.Audience, "audience", "", "`text` that the claim aud must have; take one that no other group or service has")
	flags.StringArrayVar(&claims, "claim", nil, "a `text` NAME=VALUE: a claim that a token must have; can be repeated. A nested claim has a path, as in /kubernetes.io/namespace")
	flags.StringVar(&rule.PeerClaim, "peer-claim", "", "`name` of a claim that must have the node's peer id")
	rightFlag(cmd, &rule.Right, "what the nodes may do: read, write or operate")
	flags.BoolVar(&rule.Replica, "replica", false, "the rule admits only replicas")
	return cmd
}

// parseClaims reads the values of --claim.
func parseClaims(given []string) (map[string]string, error) {
	claims := map[string]string{}
	for _, claim := range given {
		name, value, ok := strings.Cut(claim, "=")
		if !ok {
			return nil, usagef("--claim %q: it must be NAME=VALUE", claim)
		}
		if _, doubled := claims[name]; doubled {
			return nil, hinted(usagef("--claim names %q twice", name), "to admit either value, make a rule for each")
		}
		claims[name] = value
	}
	return claims, nil
}

// readPublicKeys returns the text in the file of --keys, which may not be given.
func readPublicKeys(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	file, err := config.ExpandHome(file)
	if err != nil {
		return "", err
	}
	keys, _, err := secret.ReadMaybeSecret(file, admission.MaxKeySet+1)
	if err == nil && keys == "" { // else the rule would fetch keys instead
		err = fmt.Errorf("%s is empty", file)
	}
	return keys, err
}

func ruleLines(rules []logmesh.Rule) (lines []string) {
	for _, r := range rules {
		lines = append(lines, codec.Printable(fmt.Sprintf("the rule %s admits %s", r.Name, admission.Describe(r))))
	}
	return lines
}

func (a *app) accessID() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "id",
		Short: "Print the peer id of a data directory",
		Long: `Print the peer id of the node in a data directory, which need not run. A new directory gets its identity now.
So you can ask an issuer for a token that names the node, before its first start.`,
		Example: "  logmesh access id --data node2",
		Args:    exactArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := a.dataPath()
			if err != nil {
				return err
			}
			node, err := logmesh.Open(cmd.Context(), logmesh.Config{Data: dir, Replica: true, Logger: slog.New(slog.DiscardHandler)}) // it neither listens nor dials
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(a.out, node.ID())
			return errors.Join(err, node.Close())
		},
	}
	a.withSettings(cmd, forDir)
	return cmd
}

// planCredential gives the node the credential of --credential-file. The file may come later, and an admitted node does not need it.
func (a *app) planCredential(p *plan) error {
	if p.flags.credentialFile == "" {
		return nil
	}
	origin := a.table().Lookup("credential-file").Origin
	if secret.Redact(p.flags.credentialFile) != p.flags.credentialFile { // start.json would keep it
		return hinted(usagef("%v is a secret, not the name of a file", origin), "put the token into a file, and name that")
	}
	if p.group.Found {
		return hinted(usagef("%v is not for --found", origin), "found the group without it, and make a rule with `logmesh access trust`")
	}
	hasID := func(join string) bool { return logmesh.IsTicket(join) || strings.Contains(join, "/p2p/") }
	if !slices.ContainsFunc(p.flags.join, hasID) && !groupdir.HasGroups(p.node.Data) {
		return hinted(usagef("%v needs the address of a member with its id, so that no other node gets the token", origin),
			"give --join an address that ends in /p2p/ID, or what `logmesh ticket` prints")
	}
	file, err := filepath.Abs(p.flags.credentialFile)
	if err != nil {
		return err
	}
	a.rememberTicketPeers()
	var warn sync.Once
	p.invited = true
	p.node.Credential = func(context.Context, logmesh.PeerID) (string, error) {
		text, exposed, err := secret.ReadMaybeSecret(file, 2*codec.MaxCredential)
		if errors.Is(err, fs.ErrNotExist) {
			return "", errors.New("the file of --credential-file is missing") // its name may be a password
		}
		if exposed != nil { // no error: Kubernetes mounts tokens so by default
			warn.Do(func() { a.say("warning: %s", exposed.What()) })
		}
		return text, err
	}
	return nil
}

// getKey gets the group key for the node's credential, unless the node has one.
func (p plan) getKey(ctx context.Context, node *logmesh.Node) error {
	if len(p.keys.keys) > 0 {
		return nil
	}
	defer p.notify.opening(database.Steps)()
	key, err := node.ShowCredential(ctx, p.group)
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted before the node was admitted")
	}
	if err == nil {
		p.keys.keys = [][]byte{key}
	}
	return err
}
