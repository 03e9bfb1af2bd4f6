package web_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/status"
)

// ids are peers as they are called in the scenes: this node is the last.
var ids = []codec.PeerID{
	"12D3KooWQYzKxQF9nXjAcQ3GkM7nDsMbB1xTt8o4pXcVfL2hRa7Q", "12D3KooWBmPq2hV8kZcWJx5nYt3rLdE6gSfU9aHvNpKiCoTwM4Xe",
	"12D3KooWGt7LwRz3sVbYc8nJhPk5dMxQf2uAeKi6ToWvNpBrCyUf", "12D3KooWHk4NsDx9vTjWm2bRyGq7pLzEc5fUaKi8ToVwXnBrMgPd",
	"12D3KooWMe5RtFy8wUkXn3cSzHr6qLaGd4gVbJi9UpWxYoCsNhQk",
}

// roundTrips are to each of ids; to itself there is none.
var roundTrips = []time.Duration{410 * time.Microsecond, 380 * time.Microsecond, 1900 * time.Microsecond, 23400 * time.Microsecond, 0}

var noon = time.Now().Add(-time.Minute).Truncate(time.Second)

// group is a group of five in which this node, the last, is at a place in its life.
func group() api.Picture {
	self := ids[4]
	p := api.Picture{Boot: "b1", Time: noon}
	p.Status = logmesh.Status{
		Network: "logmesh", Group: "orders", Machine: "kv/1", Peer: self, RaftID: 0x51aa90ce77d1e204, Phase: logmesh.PhaseOnline, Role: "standby",
		Leader: ids[0], Term: 7, Committed: 1_248_310, Applied: 1_248_310, Last: 1_248_311, Blocks: 9_752, DiskBytes: 412e6, Target: 3,
		CommitPerSec: 1240, Alerts: []logmesh.Alert{},
	}
	roles := []codec.Role{codec.RoleVoter, codec.RoleVoter, codec.RoleVoter, codec.RoleStandby, codec.RoleStandby}
	for i, id := range ids {
		rtt := roundTrips[i]
		p.Status.Members = append(p.Status.Members, logmesh.MemberStatus{
			Peer: id, RaftID: codec.RaftID(i + 1), Role: roles[i], Leader: i == 0, Self: id == self, Connected: true, Applied: 1_248_310,
			Trails: []int64{0, 0, 12, 1804, 0}[i], PerSec: []float64{1240, 1238, 1190, 960, 0}[i], RTT: rtt,
		})
		if id != self {
			p.Peers = append(p.Peers, logmesh.PeerStatus{
				Peer: id, Addr: fmt.Sprintf("/ip4/192.0.2.%d/tcp/4001", i+1), Transport: []string{"tcp", "quic-v1"}[i/3], Direction: []string{"outbound", "inbound"}[i%2],
				Bonded: true, RTT: rtt, Role: roles[i].String(), InPerSec: []float64{91e3, 12e3, 9e3, 2e3}[i], OutPerSec: 3e3, Since: noon.Add(-time.Hour),
			})
		}
	}
	return p
}

// emptyLog is the group soon after it was founded.
func emptyLog() api.Picture {
	p := group()
	p.Status.Committed, p.Status.Applied, p.Status.Last, p.Status.Blocks = 9, 9, 9, 0
	return p
}

// catchingUp is the group with this node so far (0 to 1) in its catch-up.
func catchingUp(part float64) api.Picture {
	p := group()
	const cells, per = 512, 16
	s := &logmesh.SyncStatus{
		Session: 1, From: 28 * per, Needed: (cells - 28) * per, PerSec: 31.4e6, Elapsed: 6400 * time.Millisecond, ProvedBy: 3, Voters: 3, RootOf: cells * per,
		Started: noon.Add(-6 * time.Second),
	}
	shares := []float64{0.11, 0.34, 0.32, 0.23}
	s.Done = uint64(part * float64(s.Needed))
	s.Bytes, s.Entries = s.Done*38_000, s.Done*128
	s.Left = time.Duration(float64(s.Needed-s.Done) * 38_000 / s.PerSec * float64(time.Second))
	for i, share := range shares {
		s.Peers = append(s.Peers, logmesh.SyncPeer{
			Peer: ids[i], Leader: i == 0, Blocks: uint64(share * float64(s.Done)), Bytes: uint64(share * float64(s.Bytes)), PerSec: share * s.PerSec,
			State: "busy", RTT: roundTrips[i],
		})
		p.Peers[i].InPerSec = share * s.PerSec
	}
	s.Peers[0].State = "idle"
	s.Map = strip(cells, per, 28, part)
	p.Sync = s
	p.Status.Phase, p.Status.Role, p.Status.Leader = logmesh.PhaseCatchingUp, "none", ids[0]
	p.Status.Applied = codec.Index(s.Entries)
	p.Status.Committed = codec.Index(s.Entries) + 2048
	p.Status.Blocks = s.From + s.Done
	s.Waiting = "peers"
	return p
}

// strip is a map in which before cells were here and part of the rest is done.
func strip(cells int, per uint64, before int, part float64) *logmesh.BlockMap {
	m := &logmesh.BlockMap{Blocks: uint64(cells)*per - 5, PerCell: per}
	var states strings.Builder
	end := before + int(part*float64(cells-before))
	for i := range cells {
		giver := []int{1, 1, 2, 2, 3, 1, 2, 0, 1, 1, 2, 3, 3, 1, 2, 2}[(i/3)%16]
		state := "a"
		switch d := i - end; {
		case i < before:
			giver = -1
		case d >= 58 || (d >= 40 && giver == 3):
			state, giver = ".", -1
		case d >= 22:
			state = "l"
		case d >= 0 && (i/5)%4 == 3:
			state = "l"
		case d >= 0:
			state = "h"
		}
		states.WriteString(state)
		m.Givers = append(m.Givers, giver)
	}
	m.States = states.String()
	return m
}

// caughtUp is the group after the catch-up of this node.
func caughtUp() api.Picture {
	p := group()
	done := catchingUp(1)
	p.Sync = done.Sync
	p.Sync.Finished, p.Sync.Left, p.Sync.Waiting, p.Sync.Elapsed = true, 0, "", 9800*time.Millisecond
	p.Sync.Map.States = strings.Repeat("a", 512)
	for i := range p.Sync.Peers {
		p.Sync.Peers[i].State = "idle"
	}
	return p
}

// noQuorum is the group after it lost two of its three voters.
func noQuorum() api.Picture {
	p := caughtUp()
	p.Status.Leader, p.Status.CommitPerSec = "", 0
	p.Status.NoQuorum = &logmesh.NoQuorum{Reachable: 1, Voters: 3, Missing: ids[:2], Since: noon}
	p.Status.Alerts = []logmesh.Alert{
		{
			ID:    "no-quorum",
			Text:  "1 of 3 voters is reachable, so writes and strong reads wait. Start " + ids[0].Short() + " and " + ids[1].Short() + " again.",
			Since: noon.Add(-83 * time.Second),
		},
		{ID: "disk-slow", Text: "syncs take 310 ms at the 99th percentile; this member slows down the group's writes", Since: noon.Add(-19 * time.Minute)},
	}
	for i := range 2 {
		p.Status.Members[i].Connected, p.Status.Members[i].Leader, p.Status.Members[i].Trails = false, false, -1
	}
	p.Peers = p.Peers[2:]
	return p
}

// restricted is the group after it was restricted to its members. The right of this node ends.
func restricted() api.Picture {
	p := caughtUp()
	p.Status.Restricted, p.Status.Role = true, "observer"
	for i := range p.Status.Members {
		p.Status.Members[i].Right = codec.RightOperate
	}
	own := &p.Status.Members[4]
	own.Role, own.Right, own.Ends = codec.RoleObserver, codec.RightRead, time.Date(2031, time.May, 6, 12, 0, 0, 0, time.UTC)
	return p
}

// relayed is the group with routers between its members. This node relays for two of them.
func relayed() api.Picture {
	p := caughtUp()
	p.Peers[0].Circuits, p.Peers[1].Circuits, p.Peers[3].Punched = 1, 1, true
	far := &p.Peers[2]
	far.Addr, far.Transport, far.Relay = p.Peers[0].Addr+"/p2p/"+string(ids[0])+"/p2p-circuit", "relay", ids[0]
	far.InPerSec, far.PunchError = 9e3, "no answer from 198.51.100.4:4001; a router chooses random ports, or blocks UDP"
	return p
}

// attack would run if it became HTML.
const attack = `<script>window.hit=1</script><img src=x onerror="window.hit=1">"'><b>`

// hostile is the group with everything that a peer can choose being an attack.
func hostile() api.Picture {
	const bad = attack
	p := catchingUp(0.5)
	p.Status.Network, p.Status.Group, p.Status.Machine, p.Status.Detail = bad, bad, bad, bad
	p.Status.Alerts = []logmesh.Alert{{ID: bad, Text: bad, Since: noon}}
	p.Status.Members[0].Peer, p.Status.Leader = bad, bad
	p.Status.Members[1].State = bad
	p.Status.Name, p.Status.Members[0].Name, p.Sync.Peers[1].Name = bad, bad, bad
	p.Peers[1].Addr, p.Peers[1].Transport, p.Peers[1].Direction, p.Peers[1].Version = bad, bad, bad, bad
	p.Peers[2].Relay, p.Peers[2].PunchError = bad, bad
	p.Sync.Peers[2].State, p.Sync.Peers[2].Error = bad, bad
	p.Sync.Peers[3].Peer = bad
	p.Sync.Waiting, p.Sync.Error = bad, bad
	p.Mesh = []status.MeshService{{Kind: bad, Name: bad, Group: bad, Peers: []codec.PeerID{bad}, MeshCounts: status.MeshCounts{Received: 12, Missed: 1}}}
	return p
}
