package top

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
)

// peer returns a peer id that ends with the given number.
func peer(n int) codec.PeerID {
	return codec.PeerID(fmt.Sprintf("12D3KooWAfBVdmphtMFPVq3GEpcg3QMiRbrwD9mpd6D6fc4Cs%03d", n))
}

var began = time.Date(2026, time.March, 4, 14, 2, 11, 0, time.UTC)

// scenes returns the scenes of the golden files. Peer 1 is the node.
func scenes() map[string]Scene {
	return map[string]Scene{
		"catching-up": catchingUp(4),
		"online":      online(3),
		"leader":      leading(5),
		"no-quorum":   noQuorum(),
		"alerts":      withAlerts(),
		"long-names":  longNames(),
		"sixteen":     sixteen(),
		"replaying":   replaying(),
		"joining":     joining(),
		"away":        away(),
		"paused":      paused(),
		"looking":     looking(),
		"restricted":  restricted(),
		"relayed":     relayed(),
		"sessions":    sessions(),
		"help":        {Addr: "127.0.0.1:6171", Now: began, Picture: online(3).Picture, Page: Help},
		"waiting":     {Addr: "127.0.0.1:6171"},
	}
}

func base(members int) Scene {
	st := logmesh.Status{
		Network: "local", Group: "main", Machine: "kv/1", Peer: peer(1), Phase: logmesh.PhaseOnline, Role: "voter",
		Leader: peer(2), Term: 3, Committed: 11482, Applied: 11482, Last: 11482, CommitPerSec: 812.4,
		Blocks: 480, DiskBytes: 120_500_000, Target: 3, Alerts: []logmesh.Alert{},
	}
	s := Scene{Addr: "127.0.0.1:6171", Now: began}
	for i := 1; i <= members; i++ {
		m := logmesh.MemberStatus{
			Peer: peer(i), RaftID: codec.RaftID(0xa0 + i), Role: codec.RoleVoter, Addrs: []string{fmt.Sprintf("/ip4/192.0.2.%d/tcp/4001", i)},
			Connected: true, Leader: i == 2, Self: i == 1, Trails: -1,
		}
		if i > 3 {
			m.Role = codec.RoleStandby
		}
		if m.Self {
			m.Applied, m.Trails, m.Connected = 11482, 0, false
		} else {
			m.RTT = time.Duration(i) * 640 * time.Microsecond
			s.Picture.Peers = append(s.Picture.Peers, logmesh.PeerStatus{
				Peer: m.Peer, Addr: m.Addrs[0], Transport: []string{"tcp", "quic-v1"}[i%2], Direction: "outbound", Bonded: true,
				RTT: m.RTT, Streams: 5, Role: m.Role.String(), Version: "logmesh/0.5.0",
				BytesIn: 48_000_000, BytesOut: 1_250_000, InPerSec: float64(i) * 1.3e6, OutPerSec: float64(i) * 9e3, Since: began,
			})
		}
		st.Members = append(st.Members, m)
	}
	s.Picture.Boot, s.Picture.Time, s.Picture.Status = "a1b2", began, st
	return s
}

func online(members int) Scene {
	s := base(members)
	s.Picture.Sync = &logmesh.SyncStatus{
		Session: 3, Done: 480, Needed: 480, Bytes: 111_200_000, PerSec: 24.7e6, Elapsed: 4500 * time.Millisecond,
		Finished: true, Started: began.Add(-time.Hour), Counts: logmesh.SyncCounts{LeaderBytes: 11_000_000, OtherBytes: 100_200_000},
		Peers: []logmesh.SyncPeer{{Peer: peer(2), Leader: true, Blocks: 48, Bytes: 11_000_000}, {Peer: peer(3), Blocks: 432, Bytes: 100_200_000}},
	}
	s.Commits = []float64{120, 400, 380, 900, 700, 812}
	return s
}

func leading(members int) Scene {
	s := online(members)
	st := &s.Picture.Status
	st.Leader, st.Role = peer(1), "leader"
	for i := range st.Members {
		m := &st.Members[i]
		m.Leader = m.Self
		if !m.Self {
			m.Trails, m.Applied = int64(400*i-400), codec.Index(11482-400*i+400)
			m.State, m.PerSec = "replicate", 812
		}
	}
	st.Members[4].State, st.Members[4].Trails, st.Members[4].Applied, st.Members[4].PerSec = "snapshot", 9_400, 2082, 20_500
	return s
}

// catchingUp returns a node that has applied the first 100 blocks of a log of 480. Four
// peers deliver the others.
func catchingUp(givers int) Scene {
	s := base(givers + 1)
	st := &s.Picture.Status
	st.Phase, st.Role, st.Applied, st.Blocks, st.Members[0].Role = logmesh.PhaseCatchingUp, "none", 2300, 180, codec.RoleStandby
	st.Members[0].Applied, st.Members[0].Trails = 2300, 9182
	y := &logmesh.SyncStatus{
		Session: 4222210533763254645, From: 20, Done: 160, Needed: 460, Entries: 3680, Bytes: 37_000_000, PerSec: 24.1e6, Left: 2900 * time.Millisecond,
		Elapsed: 1500 * time.Millisecond, Waiting: "window full", Started: began, Doubled: 230_000,
		Counts: logmesh.SyncCounts{LeaderBytes: 3_000_000, OtherBytes: 34_000_000},
		Map:    &logmesh.BlockMap{Blocks: 480, PerCell: 1, Givers: make([]int, 480)},
	}
	states := []byte(strings.Repeat("a", 100) + strings.Repeat("h", 140) + strings.Repeat("l", 64) + strings.Repeat(".", 176))
	for i := range states {
		switch {
		case i < 20 || states[i] == '.':
			y.Map.Givers[i] = -1
		default:
			y.Map.Givers[i] = i / 8 % givers
		}
	}
	for i := 200; i < 208; i++ {
		states[i] = 'l' // a hole because of a slow peer
	}
	y.Map.States = string(states)
	for i := range givers {
		y.Peers = append(y.Peers, logmesh.SyncPeer{
			Peer: peer(i + 2), Leader: i == 0, Blocks: uint64(20 + 10*i), Bytes: uint64(20+10*i) * 231_000, PerSec: float64(i+1) * 2.4e6,
			State: "busy", RTT: time.Duration(i+1) * 1300 * time.Microsecond,
		})
	}
	if givers > 2 {
		y.Peers[2].State, y.Peers[2].Rests = "resting", 2
	}
	if givers > 3 {
		y.Peers[3].State, y.Peers[3].FailedProofs, y.Peers[3].Error = "out", 1, "block 211 failed its proof against the agreed root"
	}
	s.Picture.Sync = y
	return s
}

func noQuorum() Scene {
	s := online(3)
	st := &s.Picture.Status
	st.Leader, st.CommitPerSec = "", 0
	st.NoQuorum = &logmesh.NoQuorum{Reachable: 1, Voters: 3, Missing: []codec.PeerID{peer(2), peer(3)}, Since: began.Add(-time.Minute)}
	st.Detail = "no quorum: writes and strong reads wait"
	st.Alerts = []logmesh.Alert{{ID: "no-quorum", Text: st.NoQuorum.String(), Since: began.Add(-time.Minute)}}
	st.Members[1].Connected, st.Members[2].Connected, st.Members[1].Leader = false, false, false
	st.Members[1].RTT, st.Members[2].RTT = 0, 0
	s.Picture.Peers, s.Commits = nil, nil
	return s
}

func withAlerts() Scene {
	s := leading(5)
	for i, id := range []string{"disk-slow", "clock-skew", "peer-lied", "blocks-missing", "log-dispute"} {
		s.Picture.Status.Alerts = append(s.Picture.Status.Alerts, logmesh.Alert{
			ID: id, Text: strings.Repeat("what is wrong and what to do, ", i) + "with no end", Since: began,
		})
	}
	return s
}

func longNames() Scene {
	s := catchingUp(3)
	st := &s.Picture.Status
	st.Group, st.Network = strings.Repeat("group-of-the-accounting-", 3), strings.Repeat("netz-für-alles-日本語-", 3)
	st.Machine = strings.Repeat("machine", 9) + "/12"
	s.Addr = "node-of-a-long-name.in.a.longer.domain.example.org:16171"
	for i := range st.Members {
		st.Members[i].Addrs = []string{"/dns4/" + strings.Repeat("long.", 20) + "example.org/udp/40001/quic-v1", "/ip4/192.0.2.1"}
	}
	s.Picture.Sync.Waiting = "a majority of the voters has to state the log's root; not heard: " + strings.Repeat("4Cs001, ", 20)
	s.Picture.Peers[0].Version = "evil\x1b[31m\nversion"
	return s
}

func sixteen() Scene {
	s := catchingUp(15)
	s.Picture.Status.Committed, s.Picture.Status.Members[15].Connected = 123_456_789_012, false
	return s
}

func replaying() Scene {
	s := base(3)
	st := &s.Picture.Status
	st.Phase, st.Applied, st.Detail = logmesh.PhaseReplaying, 4600, "replaying 4600 of 11482"
	st.Replay = &logmesh.ReplayStatus{Index: 4600, Of: 11482, PerSec: 5200, Left: 1323 * time.Millisecond, Elapsed: time.Second}
	return s
}

func joining() Scene {
	s := base(0)
	st := &s.Picture.Status
	st.Phase, st.Role, st.Leader, st.Term = logmesh.PhaseJoining, "none", "", 0
	st.Committed, st.Applied, st.Blocks, st.DiskBytes, st.CommitPerSec = 0, 0, 0, 40_000, 0
	st.Detail = "no peer of the group answers yet"
	return s
}

func away() Scene {
	s := catchingUp(4)
	s.Away = &Away{For: 12 * time.Second, Why: "no node answers at 127.0.0.1:6171: connection refused"}
	return s
}

func paused() Scene {
	s := online(3)
	s.Paused, s.Notice = true, "restarted at 14:01:50"
	return s
}

func looking() Scene {
	s := catchingUp(4)
	s.Chosen = peer(5)
	return s
}

// restricted returns an observer of a restricted group, which may read for a day.
func restricted() Scene {
	s := online(4)
	st := &s.Picture.Status
	st.Restricted, st.Role = true, "observer"
	for i := range st.Members {
		st.Members[i].Right = codec.RightOperate
	}
	own := &st.Members[0]
	own.Role, own.Right, own.Invitation, own.Ends = codec.RoleObserver, codec.RightRead, "web", began.Add(24*time.Hour)
	s.Chosen = own.Peer
	return s
}

// relayed returns a node behind a router. It relays for the first peer, has punched to the second, and looks at the
// third, which it reaches through the first.
func relayed() Scene {
	s := online(4)
	peers, last := s.Picture.Peers, &s.Picture.Status.Members[3]
	circuit := peers[0].Addr + "/p2p/" + string(peers[0].Peer) + "/p2p-circuit"
	peers[0].Circuits, peers[1].Punched = 1, true
	peers[2].Addr, peers[2].Transport, peers[2].Relay, peers[2].PunchError = circuit, "relay", peers[0].Peer, "no answer from 198.51.100.4:4001"
	last.Addrs = []string{"/ip4/127.0.0.1/tcp/4001", circuit}
	s.Chosen = last.Peer
	return s
}

func sessions() Scene {
	s := catchingUp(4)
	s.Page = LastSyncs
	failed := *online(3).Picture.Sync
	failed.Session, failed.Finished, failed.Error = 2, true, "nobody has blocks 12 to 40"
	s.Syncs = Sessions{All: []logmesh.SyncStatus{*s.Picture.Sync, *online(3).Picture.Sync, failed}, Loaded: true}
	return s
}

// sortedScenes returns the sorted names of the scenes.
func sortedScenes() []string {
	var names []string
	for name := range scenes() {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
