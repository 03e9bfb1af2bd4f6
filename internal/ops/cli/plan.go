package cli

import (
	"errors"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/datadir"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
	"github.com/logmesh/logmesh/internal/ops/config"
	"github.com/logmesh/logmesh/internal/ops/logging"
	"github.com/logmesh/logmesh/internal/ops/metrics"
)

// plan is the configuration of a node that follows from the flags of `run`.
type plan struct {
	flags            runFlags
	node             logmesh.Config
	group            logmesh.GroupConfig
	token, tokenFile string           // the API's token and its file; empty: none
	certificate      *api.Certificate // of the API; nil: it speaks plain HTTP
	instance         string           // proves to clients that they reached this run
	httpAny          bool             // take a free port if that of http is taken
	keys             *keyring
	invited          bool     // a ticket invites the node to a restricted group
	guest            bool     // the data directory has the membership and key of another group
	lastPorts        []string // the addresses to try before those of listen, which may have port 0

	recorder *startRecorder // nil for a guest
	tuned    *tuned
	notify   *notifier       // of the service manager, if there is one
	recent   *logging.Recent // of the log
	requests *metrics.HTTP   // to the API
	scrapes  http.Handler
}

// plan derives the plan from the settings. It reports all errors together.
func (a *app) plan(f runFlags) (p plan, err error) {
	p.flags, p.node, p.group, p.instance = f, f.node, f.member, api.NewInstance()
	guardErr := a.planGuard(&p)
	for _, tag := range f.node.Tags {
		if slip := text.Slip(tag); slip != nil {
			a.say("warning: the tag %q is taken as it is: %v", a.secrets.Text(tag), slip)
		}
	}
	t := a.table()
	p.httpAny = t.Lookup("http").Origin.Source == config.FromDefault
	p.node.Data, err = a.dataPath()
	err = errors.Join(guardErr, err, p.peers(), p.planDHT(), p.setRole(f.role), p.group.Priority.UnmarshalText([]byte(f.priority)))
	if p.group.Voters != 0 && !p.group.Found {
		err = errors.Join(err, usagef("%v is for --found: a group's founding decides it", t.Lookup("voters").Origin))
	}
	for _, name := range []string{"backup-every", "backup-keep"} {
		if s := t.Lookup(name); s.Given() && p.group.Backups.Dir == "" {
			err = errors.Join(err, usagef("%v is for --backup-dir, which is missing", s.Origin))
		}
	}
	err = errors.Join(err, p.checkNames(t), p.loadMembership(t.Lookup("role").Origin.Source != config.FromDefault))
	if t.Lookup("listen").Origin.Source == config.FromLastStart {
		p.lastPorts = samePlaces(f.node.Listen, datadir.Listened(p.node.Data))
	}
	err = errors.Join(err, a.planReplicas(&p), a.planCredential(&p))
	a.reportRestart()
	if !p.guest {
		p.recorder = a.newStartRecorder(p.node.Data, p.group.Name)
	}
	p.tuned = &tuned{recorder: p.recorder, serveRate: p.group.ServeRate, priority: p.group.Priority}
	p.keys = p.newKeyring()
	return p, err
}

// planGuard reads the token and the certificate of the API.
func (a *app) planGuard(p *plan) error {
	var tokenErr, certErr error
	if file := p.flags.httpToken; file != "" {
		if p.token, tokenErr = api.ReadToken(file); tokenErr == nil {
			p.tokenFile, tokenErr = filepath.Abs(file)
		}
		if text.Slip(p.token) != nil {
			a.say("warning: the quotes around the token in %s are a part of it", file)
		}
	}
	switch f := p.flags; {
	case f.httpCert == "" && f.httpKey == "":
	case f.httpCert == "" || f.httpKey == "":
		certErr = hinted(usagef("HTTPS needs both --http-cert-file and --http-key-file"), "if one file has certificate and key, name it twice")
	case strings.HasPrefix(f.http, transport.UnixPrefix):
		certErr = hinted(usagef("a socket does not speak HTTPS"), "give --http host:port, or leave out --http-cert-file and --http-key-file")
	default:
		p.certificate, certErr = api.ReadCertificate(f.httpCert, f.httpKey)
	}
	return errors.Join(tokenErr, certErr)
}

const httpsPrefix = "https://"

// scheme returns what stands before the host of the API in node.json and in --node.
func (p *plan) scheme() string {
	if p.certificate != nil {
		return httpsPrefix
	}
	return ""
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

// newKeyring returns the keyring of the plan. --group-key takes precedence over a ticket's key.
func (p *plan) newKeyring() *keyring {
	k := &keyring{file: p.flags.groupKey, credential: p.node.Credential != nil}
	k.found = p.group.Found && !holdsGroup(p.node.Data, p.group.Name) // with another key, the group would refuse the node
	if p.group.Key != nil {
		k.ticket = [][]byte{p.group.Key}
	}
	switch {
	case !p.guest:
		k.dir = p.node.Data
	case k.file == "" && k.ticket == nil: // both groups have one key
		k.file = filepath.Join(p.node.Data, keyFileName)
	}
	return k
}

// loadKeys reads the group keys, or makes one for a founder.
func (a *app) loadKeys(p plan) error {
	warning, err := p.keys.load()
	if warning != "" {
		a.say("warning: %s", warning)
	}
	return err
}
