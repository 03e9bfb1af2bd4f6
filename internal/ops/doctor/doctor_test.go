package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
)

// fakeNode answers like a healthy member of a group of three.
type fakeNode struct {
	status logmesh.Status
	peers  []logmesh.PeerStatus
}

func (n *fakeNode) Status(context.Context) (logmesh.Status, error)      { return n.status, nil }
func (n *fakeNode) Peers(context.Context) ([]logmesh.PeerStatus, error) { return n.peers, nil }

const ours = "logmesh/v1.4.0"

func healthyNode() *fakeNode {
	skew := 3 * time.Millisecond
	n := &fakeNode{status: logmesh.Status{
		Phase: logmesh.PhaseOnline, Role: "voter", Group: "main", Network: "local",
		Reach: []logmesh.OwnAddress{{Addr: "/ip4/192.0.2.1/tcp/4001", Source: "interface", Reached: 1}},
	}}
	for i, peer := range []codec.PeerID{"self", "peer-aaaaaa", "peer-bbbbbb"} {
		n.status.Members = append(n.status.Members, logmesh.MemberStatus{
			Peer: peer, Self: i == 0, Connected: true, Addrs: []string{fmt.Sprintf("/ip4/192.0.2.%d/tcp/4001", i+1)},
		})
		if i > 0 {
			n.peers = append(n.peers, logmesh.PeerStatus{Peer: peer, Bonded: true, Version: ours, ClockSkew: &skew})
		}
	}
	return n
}

// healthy returns a node without any fault, in its own directory.
func healthy(t *testing.T) (Subject, *fakeNode) {
	n := healthyNode()
	dir := filepath.Join(t.TempDir(), "data")
	require.NoError(t, os.Mkdir(dir, 0o700))
	return Subject{
		Data: dir, KeyFile: filepath.Join(dir, "group.key"), Version: ours, API: "127.0.0.1:6171",
		Listen:  []string{"/ip4/192.0.2.1/tcp/4001", "/ip4/192.0.2.1/udp/4001/quic-v1"},
		Running: true, Node: n,
		Probes: Probes{
			Free:  func(string) (free, total uint64, err error) { return 80 << 30, 100 << 30, nil },
			Sync:  func(string) (time.Duration, error) { return time.Millisecond, nil },
			Files: func() (uint64, error) { return 65536, nil },
			Dial:  func(context.Context, string, string) error { return nil },
		},
	}, n
}

func TestNothingIsWrongWithAHealthyNode(t *testing.T) {
	s, n := healthy(t)
	wrong := time.Hour // says somebody without the group key
	n.peers = append(n.peers, logmesh.PeerStatus{Peer: "stranger", ClockSkew: &wrong})
	found := Examine(t.Context(), s)
	require.Greater(t, len(found), 8)
	for _, f := range found {
		require.NotEqual(t, "right", f.Check, "the group is open")
		require.Equal(t, OK, f.Level, "%v", f)
		require.Empty(t, f.Mend, "%v", f)
	}
}

// restrict gives the node a right in a restricted group with two operators, of whom the node may be one.
func restrict(n *fakeNode, role codec.Role, r codec.Right, ends time.Duration) {
	n.status.Restricted, n.status.Target = true, 3
	for i := range n.status.Members {
		n.status.Members[i].Right = codec.RightOperate
	}
	own := &n.status.Members[0]
	own.Role, own.Right = role, r
	if ends > 0 {
		own.Ends = time.Now().Add(ends)
	}
	n.status.Members[2].Right = codec.RightRead
}

// The doctor names the right of a node.
func TestRights(t *testing.T) {
	for _, c := range []struct {
		role codec.Role
		r    codec.Right
		ends time.Duration
		says string
	}{
		{codec.RoleObserver, codec.RightWrite, 48 * time.Hour, "this node may write"},
		{codec.RoleVoter, codec.RightOperate, 0, "this node may operate"},
	} {
		s, n := healthy(t)
		restrict(n, c.role, c.r, c.ends)
		found := Examine(t.Context(), s)
		require.Contains(t, found, Finding{Check: "right", Level: OK, Text: c.says})
		for _, f := range found {
			require.Equal(t, OK, f.Level, "%v", f)
		}
	}
}

// Each planted fault gives its own finding with a remedy, and no other finding reports
// a problem.
func TestPlantedFaults(t *testing.T) {
	nobody := func(context.Context, string, string) error { return errors.New("connection refused") }
	stopped := func(s *Subject) { s.Node, s.Running, s.Listen = nil, false, nil }
	for name, c := range map[string]struct {
		plant        func(*Subject, *fakeNode)
		check        string
		level        Level
		says, mended string
	}{
		"full disk": {func(s *Subject, _ *fakeNode) {
			s.Probes.Free = func(string) (free, total uint64, err error) { return 100 << 20, 100 << 30, nil }
		}, "disk space", Fault, "0.1 GB free of 107.4 GB", "larger disk"},
		"disk that fills": {func(s *Subject, _ *fakeNode) {
			s.Probes.Free = func(string) (free, total uint64, err error) { return 4 << 30, 100 << 30, nil }
		}, "disk space", Warning, "4.3 GB free", "free some"},
		"slow disk": {func(s *Subject, _ *fakeNode) {
			s.Probes.Sync = func(string) (time.Duration, error) { return 300 * time.Millisecond, nil }
		}, "disk sync", Fault, "a sync takes 300ms", "power-safe cache"},
		"read-only disk": {func(s *Subject, _ *fakeNode) {
			s.Probes.Sync = func(string) (time.Duration, error) { return 0, errors.New("read-only file system") }
		}, "disk sync", Fault, "read-only file system", "owner and mode"},
		"directory that others write": {
			func(s *Subject, _ *fakeNode) { _ = os.Chmod(s.Data, 0o777) },
			"data directory", Warning, "mode 0777", "chmod 700",
		},
		"file for a directory": {func(s *Subject, _ *fakeNode) {
			s.Data = filepath.Join(s.Data, "file")
			_ = os.WriteFile(s.Data, nil, 0o600)
		}, "data directory", Fault, "is no directory", "--data DIR"},
		"bad key": {
			func(s *Subject, _ *fakeNode) { s.Key = errors.New("group.key is not a group key") },
			"group key", Fault, "not a group key", "chmod 600",
		},
		"few files": {
			func(s *Subject, _ *fakeNode) { s.Probes.Files = func() (uint64, error) { return 128, nil } },
			"file limit", Fault, "128 files", "LimitNOFILE",
		},
		"killed": {
			func(s *Subject, _ *fakeNode) { stopped(s); s.Stale = true },
			"process", Fault, "ended without stopping", "logmesh run --data",
		},
		"not started": {
			func(s *Subject, _ *fakeNode) { stopped(s) },
			"process", Warning, "no node runs in", "logmesh run --data",
		},
		"hangs": {
			func(s *Subject, _ *fakeNode) { s.Node, s.Silent = nil, errors.New("no answer in time") },
			"process", Fault, "no answer in time", "look at its log",
		},
		"firewall": {
			func(s *Subject, _ *fakeNode) { s.Probes.Dial = nobody },
			"port", Fault, "nobody answers there", "firewall",
		},
		"alert": {func(_ *Subject, n *fakeNode) {
			n.status.Alerts = []logmesh.Alert{{ID: "no-quorum", Text: "2 of 3 voters are missing"}}
		}, "no-quorum", Fault, "2 of 3 voters", "docs/alerts.md#no-quorum"},
		"joins for ever": {func(_ *Subject, n *fakeNode) {
			n.status.Phase, n.status.Detail = logmesh.PhaseJoining, "no peer of the group answers yet"
		}, "phase", Warning, "no peer of the group answers yet", "--join"},
		"not invited": {func(_ *Subject, n *fakeNode) {
			restrict(n, codec.RoleObserver, codec.RightRead, 0)
			n.status.Phase, n.status.Detail = logmesh.PhaseJoining, "the invitation web has admitted as many nodes as it may, 1"
			n.status.Members = n.status.Members[1:]
		}, "phase", Warning, "as many nodes as it may", "logmesh ticket --right read"},
		"right that ends": {
			func(_ *Subject, n *fakeNode) { restrict(n, codec.RoleObserver, codec.RightRead, time.Hour) },
			"right", Warning, "this node may read until 20", "logmesh access set self --right read --for",
		},
		"only operator": {func(_ *Subject, n *fakeNode) {
			restrict(n, codec.RoleVoter, codec.RightOperate, 0)
			n.status.Members[1].Right = codec.RightWrite
		}, "operators", Warning, "only this node may operate", "logmesh access set PEER --right operate"},
		"removed while it ran": {func(s *Subject, _ *fakeNode) {
			s.Stored.Config.Restricted, s.Stored.Removed = true, 21
		}, "right", Fault, "has removed this node, at index 21", "logmesh ticket --right read"},
		"right that ended after the stop": {func(s *Subject, _ *fakeNode) {
			s.Stored.RaftID = 7
			s.Stored.Config = codec.Configuration{Restricted: true, Members: []codec.Member{{
				RaftID: 7, Role: codec.RoleObserver, Grant: codec.Grant{Right: codec.RightRead, Ends: 1_700_000_000},
			}}}
		}, "right", Warning, "ended at 2023-11-14T22:13:20Z, as far as its directory knows", "logmesh access"},
		"member away": {func(_ *Subject, n *fakeNode) {
			n.status.Members[2].Connected, n.peers = false, n.peers[:1]
			n.status.Unreachable = []logmesh.UnreachablePeer{{Peer: "peer-bbbbbb", Reason: "no answer from /ip4/192.0.2.3/tcp/4001"}}
		}, "members", Fault, "peer-bbbbbb is not connected: no answer from /ip4/192.0.2.3/tcp/4001", "members remove"},
		"member killed, its connection still open": {func(_ *Subject, n *fakeNode) {
			n.status.Members[2].Connected, n.peers[1].Bonded = false, false
			n.status.Unreachable = []logmesh.UnreachablePeer{{Peer: "peer-bbbbbb", Reason: "it no longer answers"}}
		}, "members", Fault, "peer-bbbbbb is not connected: it no longer answers", "start it"},
		"silent member that still counts as connected": {func(_ *Subject, n *fakeNode) {
			n.status.Unreachable = []logmesh.UnreachablePeer{{Peer: "peer-bbbbbb", Reason: "it no longer answers; its process may be suspended"}}
		}, "members", Fault, "it no longer answers", "suspended"},
		"two voters": {func(_ *Subject, n *fakeNode) {
			n.status.Target, n.status.Members[0].Role, n.status.Members[1].Role = 3, codec.RoleVoter, codec.RoleVoter
		}, "voters", Warning, "2 voters, 3 wanted", "members target 1"},
		"missing key": {
			func(s *Subject, _ *fakeNode) { s.Key = os.ErrNotExist },
			"group key", Warning, "is missing", "copy the group's key",
		},
		"joins by a ticket with the key": {func(s *Subject, n *fakeNode) {
			s.Key, n.status.Phase = os.ErrNotExist, logmesh.PhaseJoining
		}, "phase", Warning, "joining", "--join"},
		"another key or machine": {
			func(_ *Subject, n *fakeNode) { n.status.Members[2].Connected, n.peers[1].Bonded = false, false },
			"members", Fault, "peer-bbbbbb is connected, but does not take part", "another group key, machine, or version",
		},
		"another version": {
			func(_ *Subject, n *fakeNode) { n.peers[1].Version = "logmesh/v1.3.0" },
			"versions", Warning, "1 peers run logmesh/v1.3.0, this program is logmesh/v1.4.0: …bbbbbb", "the same version",
		},
		"clock": {
			func(_ *Subject, n *fakeNode) { late := -90 * time.Second; n.peers[1].ClockSkew = &late },
			"clock", Warning, "the clock of peer-bbbbbb is 1m30s behind this machine's", "chrony",
		},
		"this machine only": {
			func(_ *Subject, n *fakeNode) { n.status.Reach[0].Addr = "/ip4/127.0.0.1/tcp/4001" },
			"address", Warning, "it listens on loopback, and has no relay", "--listen",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, n := healthy(t)
			c.plant(&s, n)
			var wrong []Finding
			for _, f := range Examine(t.Context(), s) {
				if f.Level != OK {
					wrong = append(wrong, f)
				}
			}
			require.Len(t, wrong, 1, "%v", wrong)
			require.Equal(t, c.check, wrong[0].Check)
			require.Equal(t, c.level, wrong[0].Level)
			require.Contains(t, wrong[0].Text, c.says)
			require.Contains(t, wrong[0].Mend, c.mended)
		})
	}
}

// The node's addresses count as reachable while all members are connected, in either
// direction.
func TestReach(t *testing.T) {
	for name, c := range map[string]struct {
		reached   int // of the first address
		connected bool
		level     Level
		says      string
	}{
		"reached":              {1, true, OK, "members have connected at A; nobody has connected yet at B"},
		"never dialled":        {0, true, OK, "nobody has connected yet at A, B"},
		"reached, one missing": {1, false, OK, "members have connected at A"},
		"perhaps out of reach": {0, false, Warning, "nobody has connected yet at A, B"},
	} {
		t.Run(name, func(t *testing.T) {
			st := healthyNode().status
			st.Members[1].Connected = c.connected
			st.Reach = []logmesh.OwnAddress{{Addr: "A", Reached: c.reached}, {Addr: "B"}}
			var f findings
			reach(&f, st)
			require.Len(t, f, 1)
			require.Equal(t, c.level, f[0].Level)
			require.Contains(t, f[0].Text, c.says)
			require.Equal(t, c.level == Warning, strings.Contains(f[0].Mend, "--announce"))
		})
	}
}

// A node on loopback without a relay is at fault if it lacks a member.
func TestOutOfReach(t *testing.T) {
	st := healthyNode().status
	st.Reach[0].Addr, st.Members[1].Connected = "/ip4/127.0.0.1/tcp/4001", false
	var f findings
	reach(&f, st)
	require.Equal(t, Fault, f[0].Level)
	require.Contains(t, f[0].Text, "this machine only")
	require.Contains(t, f[0].Mend, "--listen")
}

func TestTakenPortIsFound(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	port := l.Addr().(*net.TCPAddr).Port
	s, _ := healthy(t)
	s.Node, s.Running, s.Listen = nil, false, []string{fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", port), "/ip4/127.0.0.1/udp/0/quic-v1"}
	var f findings
	s.ports(t.Context(), &f)
	require.Len(t, f, 2)
	require.Equal(t, Warning, f[0].Level)
	require.Contains(t, f[0].Text, "is taken by another process")
	require.Equal(t, OK, f[1].Level)
}

// The real probes work on a real directory, and leave no file there.
func TestProbes(t *testing.T) {
	dir := t.TempDir()
	p := Machine
	free, total, err := p.Free(dir)
	require.NoError(t, err)
	require.Positive(t, free)
	require.GreaterOrEqual(t, total, free)
	took, err := p.Sync(dir)
	require.NoError(t, err)
	require.Positive(t, took)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
	_, err = p.Sync(filepath.Join(dir, "nowhere"))
	require.Error(t, err)
	files, err := p.Files()
	require.NoError(t, err)
	require.Positive(t, files)
	require.Error(t, p.Dial(t.Context(), "tcp", "127.0.0.1:1"))
}

// Neither another address nor a ticket helps a node that a full group refuses.
func TestFullGroup(t *testing.T) {
	s, n := healthy(t)
	n.status.Phase, n.status.Detail = logmesh.PhaseJoining, "the group refuses to add this node: the group is full, 256 members"
	require.Contains(t, fmt.Sprint(Examine(t.Context(), s)), "make room")
}

// Only a group that wants more voters than its two gets a warning.
func TestVotersAsWanted(t *testing.T) {
	for _, c := range []struct{ voters, target int }{{1, 3}, {2, 1}, {2, 2}, {3, 3}, {3, 5}} {
		st := healthyNode().status
		st.Target = c.target
		for i := range c.voters {
			st.Members[i].Role = codec.RoleVoter
		}
		var f findings
		twoVoters(&f, st)
		require.Empty(t, f, "%+v", c)
	}
}

// A relay needs no key, and is not started like a node.
func TestDirectoryOfARelay(t *testing.T) {
	for running, says := range map[bool]string{true: "of a relay, and a process holds it", false: "`logmesh relay --data "} {
		s, _ := healthy(t)
		s.Relay, s.Running, s.Node, s.Key = true, running, nil, os.ErrNotExist
		found := Examine(t.Context(), s)
		require.Contains(t, fmt.Sprint(found), says)
		require.NotRegexp(t, "group key|logmesh run|fault", fmt.Sprint(found))
		require.Equal(t, running, found[len(found)-1].Level == OK)
	}
}

// The ports of a node in another network namespace cannot be dialled from here.
func TestPortsInAnotherNamespace(t *testing.T) {
	for other, level := range map[bool]Level{true: OK, false: Fault} {
		s, _ := healthy(t)
		s.API = "unix:/run/api"
		s.Probes.Dial = func(context.Context, string, string) error { return errors.New("connection refused") }
		s.Probes.OtherNetwork = func(_ context.Context, socket string) bool { return other && socket == "/run/api" }
		var f findings
		s.ports(t.Context(), &f)
		require.Len(t, f, 1)
		require.Equal(t, level, f[0].Level)
		require.Equal(t, other, strings.Contains(f[0].Text, "another network namespace"))
	}
	t.Chdir(t.TempDir()) // the path of a socket is short
	require.False(t, Machine.OtherNetwork(t.Context(), "api"), "nobody listens")
	l, err := net.Listen("unix", "api")
	require.NoError(t, err)
	defer l.Close()
	require.False(t, Machine.OtherNetwork(t.Context(), "api"), "this process listens")
}
