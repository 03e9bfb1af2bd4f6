package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"golang.org/x/sync/errgroup"

	"github.com/logmesh/logmesh/internal/ops/bench/stage"
)

const (
	members   = 3
	putsOfOne = 50 // in a transaction
	writers   = 64
)

// node is a process with a server of etcd.
type node struct{ *embed.Etcd }

func (n *node) verbs() map[string]stage.Verb {
	return map[string]stage.Verb{"start": stage.On(n.start), "fill": stage.On(n.fill), "admit": stage.On(n.admit), "reach": stage.On(n.reach)}
}

// spec configures a server.
type spec struct {
	Name, Dir string
	Peer      string // its URL for the others
	Cluster   string // all members, in the form of --initial-cluster
	Joins     bool   // the cluster exists
}

// start returns when the server takes part in its cluster.
func (n *node) start(_ context.Context, s spec) (stage.None, error) {
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir, cfg.InitialCluster = s.Name, s.Dir, s.Cluster
	cfg.LogLevel, cfg.StrictReconfigCheck, cfg.QuotaBackendBytes = "error", false, 64<<30
	if s.Joins {
		cfg.ClusterState = embed.ClusterStateFlagExisting
	}
	peer, err := url.Parse(s.Peer)
	if err != nil {
		return stage.None{}, err
	}
	client, err := freeURL()
	if err != nil {
		return stage.None{}, err
	}
	own, err := url.Parse(client)
	if err != nil {
		return stage.None{}, err
	}
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = []url.URL{*peer}, []url.URL{*peer}
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = []url.URL{*own}, []url.URL{*own}
	if n.Etcd, err = embed.StartEtcd(cfg); err != nil {
		return stage.None{}, err
	}
	select {
	case <-n.Server.ReadyNotify():
		return stage.None{}, nil
	case err = <-n.Err():
		return stage.None{}, err
	}
}

// fill writes all entries, deletes the old versions of rows, and returns the revision.
func (n *node) fill(ctx context.Context, w work) (int64, error) {
	all, filling := errgroup.WithContext(ctx)
	all.SetLimit(writers)
	t := &pb.TxnRequest{}
	random := rand.NewChaCha8([32]byte{})
	for i := range w.Writes {
		value := make([]byte, valueSize)
		_, _ = random.Read(value) // it never fails
		t.Success = append(t.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{
			RequestPut: &pb.PutRequest{Key: fmt.Appendf(nil, "key/%08d", i%w.Keys), Value: value},
		}})
		if len(t.Success) == putsOfOne || i == w.Writes-1 {
			full := t
			all.Go(func() error {
				_, err := n.Server.Txn(filling, full)
				return err
			})
			t = &pb.TxnRequest{}
		}
	}
	if err := all.Wait(); err != nil {
		return 0, err
	}
	revision := n.Server.KV().Rev()
	_, err := n.Server.Compact(ctx, &pb.CompactionRequest{Revision: revision, Physical: true})
	return revision, err
}

// admit adds a member.
func (n *node) admit(ctx context.Context, peer string) (stage.None, error) {
	urls, err := types.NewURLs([]string{peer})
	if err != nil {
		return stage.None{}, err
	}
	_, err = n.Server.AddMember(ctx, *membership.NewMember("", urls, "", nil))
	return stage.None{}, err
}

// reach returns when the server has a revision.
func (n *node) reach(ctx context.Context, revision int64) (stage.None, error) {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for n.Server.KV().Rev() < revision {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return stage.None{}, ctx.Err()
		}
	}
	return stage.None{}, nil
}

// A fourth member sometimes has its snapshot, and then computes for ever. Such an attempt does not count.
const (
	joinLimit = 30 * time.Second // for each million keys
	attempts  = 6
)

var errStuck = errors.New("the fourth member does not finish")

// join returns how long a fourth member needs to have all rows.
func join(ctx context.Context, w work, dir string) (took time.Duration, err error) {
	for range attempts {
		if took, err = joinOnce(ctx, w, dir); !errors.Is(err, errStuck) {
			break
		}
		fmt.Fprintln(os.Stderr, "etcd:", errStuck)
	}
	return took, err
}

func joinOnce(ctx context.Context, w work, dir string) (took time.Duration, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer func() {
		err = cmp.Or(context.Cause(ctx), err)
		cancel(nil)
	}()
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	s, err := stage.Config{Self: stage.Self{self}, Dir: dir}.Open(ctx)
	if err != nil {
		return 0, err
	}
	defer func() { err = s.Close(err) }()
	specs := make([]spec, members+1)
	var cluster []string
	var all []*stage.Process
	for i := range specs {
		m := &specs[i]
		m.Name, m.Joins = fmt.Sprint("m", i), i == members
		m.Dir = filepath.Join(s.Dir, m.Name)
		if m.Peer, err = freeURL(); err != nil {
			return 0, err
		}
		cluster = append(cluster, m.Name+"="+m.Peer)
		m.Cluster = strings.Join(cluster[:i+1], ",")
		p, err := s.Start("part", "etcd "+m.Name)
		if err != nil {
			return 0, err
		}
		all = append(all, p)
	}
	for i := range members {
		specs[i].Cluster = strings.Join(cluster[:members], ",")
	}
	old, late := all[:members], all[members]
	if _, err := stage.All[stage.None](s, old, "start", func(i int) any { return specs[i] }); err != nil {
		return 0, err
	}
	revision, err := stage.Do[int64](old[0], "fill", w)
	if err != nil {
		return 0, err
	}
	if _, err := stage.All[stage.None](s, old, "reach", stage.Same(revision)); err != nil {
		return 0, err
	}
	defer time.AfterFunc(joinLimit*time.Duration(1+(w.Keys-1)/1e6), func() { cancel(errStuck) }).Stop()
	begun := time.Now()
	if _, err = stage.Do[stage.None](old[0], "admit", specs[members].Peer); err == nil {
		_, err = stage.Do[stage.None](late, "start", specs[members])
	}
	if err == nil {
		_, err = stage.Do[stage.None](late, "reach", revision)
	}
	return time.Since(begun), err
}

func freeURL() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return "http://" + l.Addr().String(), l.Close()
}
