// Fleet is a control plane for the tills of shops: three servers, and tills that are replicas. A till reads its
// configuration also offline. It may report its health, and write nothing else. All nodes run in this process.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
)

// Setting is a change of the configuration.
type Setting struct{ Key, Value string }

// Audit says who has changed the configuration.
type Audit struct {
	Setting Setting
	By      machine.Caller
}

// Health is the last report of a till.
type Health struct {
	Shop  string
	Paper int // percent
}

var (
	fleet  = machine.New("fleet")
	config = collections.NewMap[string, string](fleet, "config")
	audit  = collections.NewList[Audit](fleet, "audit")
	health = collections.NewMap[string, Health](fleet, "health")

	set = machine.Define(fleet, "set", func(tx *machine.Tx, s Setting) (bool, error) {
		config.Set(tx, s.Key, s.Value)
		audit.Append(tx, Audit{s, tx.Caller()})
		return true, nil
	})

	// The key and the shop come from the leader, so a till cannot report for another one.
	report = machine.Define(fleet, "report", func(tx *machine.Tx, paper int) (bool, error) {
		c := tx.Caller()
		health.SetFor(tx, string(c.Peer)+"/"+c.Token, Health{Shop: c.Invitation, Paper: paper}, time.Hour)
		return true, nil
	}).Right(logmesh.RightRead)
)

// nodes are the nodes that run.
type nodes []*logmesh.Node

// start starts a node, and waits for a condition.
func (all *nodes) start(ctx context.Context, c logmesh.Config, gc logmesh.GroupConfig, until logmesh.Condition) (*logmesh.Group, error) {
	c.Name, c.Logger = filepath.Base(c.Data), slog.New(slog.DiscardHandler)
	node, err := logmesh.Open(ctx, c)
	if err != nil {
		return nil, err
	}
	*all = append(*all, node)
	group, err := node.Join(ctx, gc, fleet)
	if err == nil {
		_, err = group.Wait(ctx, until)
	}
	return group, err
}

func (all *nodes) close() (err error) {
	for _, node := range *all {
		err = errors.Join(err, node.Close())
	}
	*all = nil
	return err
}

// servers starts a restricted group of three voters, and returns the last one.
func (all *nodes) servers(ctx context.Context, dir string) (*logmesh.Group, error) {
	group, err := all.start(ctx, logmesh.Config{Data: filepath.Join(dir, "server1")}, logmesh.GroupConfig{Key: logmesh.NewKey(), Found: true}, logmesh.Online)
	if err == nil {
		err = group.Restrict(ctx)
	}
	if err != nil {
		return nil, err
	}
	ticket, err := group.Invite(ctx, logmesh.Invitation{Name: "servers", Right: logmesh.RightOperate, Nodes: 2})
	for i := 2; i <= 3 && err == nil; i++ {
		c := logmesh.Config{Data: filepath.Join(dir, fmt.Sprint("server", i)), Peers: []string{ticket.String()}}
		group, err = all.start(ctx, c, logmesh.GroupConfig{}, logmesh.Online)
	}
	if err == nil {
		_, err = group.Wait(ctx, logmesh.Voters(3))
	}
	return group, err
}

func run(ctx context.Context, dir string, out io.Writer) (err error) {
	var all nodes
	defer func() { err = errors.Join(err, all.close()) }()
	server, err := all.servers(ctx, dir)
	if err != nil {
		return err
	}
	if _, err := set.Call(ctx, server, Setting{"price/tea", "250"}); err != nil {
		return err
	}

	var device logmesh.Config
	for i, shop := range []string{"oslo", "bergen"} {
		ticket, err := server.Invite(ctx, logmesh.Invitation{Name: shop, Right: logmesh.RightRead, Replica: true})
		if err != nil {
			return err
		}
		device = logmesh.Config{Data: filepath.Join(dir, shop), Peers: []string{ticket.String()}, Replica: true}
		till, err := all.start(ctx, device, logmesh.GroupConfig{}, logmesh.Online)
		if err != nil {
			return err
		}
		if _, err := report.Call(ctx, till, 80-i*75); err != nil {
			return err
		}
		_, err = set.Call(ctx, till, Setting{"price/tea", "1"})
		fmt.Fprintf(out, "%s is denied a new price: %t\n", shop, errors.As(err, new(*logmesh.DeniedError)))
	}

	err = server.View(ctx, func(v machine.View) error {
		for _, h := range health.All(v) {
			fmt.Fprintf(out, "%s has %d %% of its paper\n", h.Shop, h.Paper)
		}
		for _, a := range audit.From(v, 0) {
			fmt.Fprintf(out, "%s was set to %s by one of the %s, node %s\n", a.Setting.Key, a.Setting.Value, a.By.Invitation, a.By.Peer.Short())
		}
		return nil
	})
	if err = errors.Join(err, all.close()); err != nil {
		return err
	}

	till, err := all.start(ctx, device, logmesh.GroupConfig{}, logmesh.Loaded) // no server runs
	if err != nil {
		return err
	}
	return till.ViewLocal(ctx, func(v machine.View) error {
		price, _ := config.Get(v, "price/tea")
		_, err := fmt.Fprintln(out, "offline, tea costs", price)
		return err
	})
}

func main() {
	dir, err := os.MkdirTemp("", "fleet")
	if err == nil {
		err = errors.Join(run(context.Background(), dir, os.Stdout), os.RemoveAll(dir))
	}
	if err != nil {
		log.Fatal(err)
	}
}
