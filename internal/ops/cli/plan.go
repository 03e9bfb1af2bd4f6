package cli

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/config"
	"github.com/logmesh/logmesh/internal/ops/logging"
	"github.com/logmesh/logmesh/internal/ops/metrics"
)

// plan is the configuration of a node that follows from the flags of `run`.
type plan struct {
	flags            runFlags
	node             logmesh.Config
	group            logmesh.GroupConfig
	token, tokenFile string   // the API's token and its file; empty: none
	instance         string   // proves to clients that they reached this run
	httpAny          bool     // take a free port if that of http is taken
	keyFile          string   // the key's file, for the line `join with`; empty: the key is in the ticket
	kept             [][]byte // in the data directory at the start
	makeKey          bool     // keyFile is missing and --found makes it
	madeKey          bool     // this start has made it
	invited          bool     // a ticket invites the node to a restricted group
	guest            bool     // the data directory has the membership and key of another group

	notify   *notifier       // of the service manager, if there is one
	recent   *logging.Recent // of the log
	requests *metrics.HTTP   // to the API
	scrapes  http.Handler
}

// plan derives the plan from the settings. It reports all errors together.
func (a *app) plan(f runFlags) (p plan, err error) {
	p.flags, p.node, p.group, p.instance = f, f.node, f.member, api.NewInstance()
	if f.httpToken != "" {
		if p.token, err = api.ReadToken(f.httpToken); err != nil {
			return p, err
		}
		if text.Slip(p.token) != nil {
			a.say("warning: the quotes around the token in %s are a part of it", f.httpToken)
		}
		if p.tokenFile, err = filepath.Abs(f.httpToken); err != nil {
			return p, err
		}
	}
	for _, tag := range f.node.Tags {
		if slip := text.Slip(tag); slip != nil {
			a.say("warning: the tag %q is taken as it is: %v", tag, slip)
		}
	}
	t := a.table()
	p.httpAny = t.Lookup("http").Origin.Source == config.FromDefault
	p.node.Data, err = a.dataPath()
	err = errors.Join(err, p.peers(), p.group.Role.UnmarshalText([]byte(f.role)))
	if p.group.Voters != 0 && !p.group.Found {
		err = errors.Join(err, usagef("%v is for --found: a group's founding decides it", t.Lookup("voters").Origin))
	}
	err = errors.Join(err, p.checkNames(t), p.loadMembership(t.Lookup("role").Origin.Source != config.FromDefault))
	p.keyFile = f.groupKey
	p.makeKey = p.group.Found && f.groupKey == "" && !holdsGroup(p.node.Data, p.group.Name) // with another key, the group would refuse the node
	if kept := exists(p.keptKey()) && !p.guest && holdsGroup(p.node.Data, p.group.Name); p.keyFile == "" && (p.group.Key == nil || kept) {
		p.keyFile = p.keptKey() // the key in a ticket is that of its time
	}
	return p, err
}

// checkNames refuses names with slips, such as a line end, because the node would wait for members for
// ever. The names in a ticket or in the data directory are those of a group that exists.
func (p *plan) checkNames(t *config.Table) error {
	if slices.ContainsFunc(p.flags.join, logmesh.IsTicket) {
		return nil
	}
	var wrong []error
	check := func(setting, name string, exists bool) {
		if slip := text.Slip(name); slip != nil && !exists {
			wrong = append(wrong, hinted(usageError{t.Lookup(setting).Origin.Wrong(strconv.Quote(name), slip)},
				"correct it there; if the other members have this very name, join with a ticket"))
		}
	}
	m := readMembership(p.node.Data)
	check("network", p.flags.network, groupdir.HasGroups(p.node.Data) && (m.Network == "" || m.Network == p.flags.network))
	check("group", p.flags.group, holdsGroup(p.node.Data, p.flags.group))
	return errors.Join(wrong...)
}

func (a *app) dataPath() (string, error) {
	dir, err := a.nodeData()
	if err != nil {
		return "", err
	}
	return filepath.Abs(dir)
}

// peers reads network, group, peers and an optional key from --join.
func (p *plan) peers() error {
	p.node.Network, p.group.Name = p.flags.network, p.flags.group
	for _, join := range p.flags.join {
		p.node.Peers = append(p.node.Peers, join)
		if !logmesh.IsTicket(join) {
			continue
		}
		t, err := logmesh.ParseTicket(join)
		if err != nil {
			return err
		}
		if err := p.ticket(t); err != nil {
			return err
		}
	}
	return nil
}

func (p *plan) ticket(t logmesh.Ticket) error {
	if p.node.Network != "" && p.node.Network != t.Network {
		return hinted(usagef("the ticket is for network %q, not %q", t.Network, p.node.Network), "leave out --network, or take a ticket of that network")
	}
	if p.group.Name != "" && p.group.Name != t.Group {
		return hinted(usagef("the ticket is for group %q, not %q", t.Group, p.group.Name), "leave out --group, or take a ticket of that group")
	}
	p.node.Network, p.group.Name = t.Network, t.Group
	p.invited = p.invited || t.Invitation != ""
	if len(t.Key) != 0 {
		p.group.Key = t.Key
	}
	return nil
}

// loadKey reads the group key, or makes one for a founder. --group-key takes
// precedence over a ticket's key.
func (p *plan) loadKey() error {
	if p.keyFile == "" {
		return p.checkKey("the key in the ticket")
	}
	keys, err := readKeyFile(p.keyFile)
	if errors.Is(err, os.ErrNotExist) && p.makeKey {
		if err := writeKeyFile(p.keyFile, logmesh.NewKey()); err != nil {
			return err
		}
		p.madeKey = true
		keys, err = readKeyFile(p.keyFile)
	}
	if errors.Is(err, os.ErrNotExist) {
		return hinted(fmt.Errorf("the group key is missing: there is no %s", p.keyFile),
			"copy the file from a member and name it with --group-key, or take a ticket of `logmesh ticket --with-key`")
	}
	if err != nil {
		return fmt.Errorf("the group key: %w", err)
	}
	p.group.Key, p.group.MoreKeys = keys[0], keys[1:]
	return p.checkKey(p.keyFile)
}
