package membership

import (
	"crypto/ed25519"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
)

// do runs a directive.
func (s *script) do(format string, args ...any) { s.run(strings.Fields(fmt.Sprintf(format, args...))) }

// ask asks the rules, and remembers their Write.
func (s *script) ask(peer codec.PeerID, m codec.Message) codec.CallStatus {
	s.facts.Rights = s.facts.Config
	a, w := s.rules.Ask(&s.facts, peer, m)
	s.begin(w)
	return a.Status
}

// finish applies the Write that is under way, if there is one.
func (s *script) finish() {
	if s.write != nil {
		require.NoError(s.t, state.CheckRequest(s.write))
		s.commit(s.write)
		s.write = nil
		s.rules.WriteEnded()
	}
}

func (s *script) view(do func(*state.Tx)) { require.True(s.t, s.rules.read(&s.facts, do)) }

// device returns an id of the length of a real one.
func device(i int) codec.PeerID { return codec.PeerID(fmt.Sprintf("%052d", i)) }

// enrollAll lets devices ask until each has an answer, and returns how many were admitted.
func (s *script) enrollAll(devices int) (admitted int) {
	for range 100 {
		counts := map[codec.CallStatus]int{}
		for i := range devices {
			counts[s.ask(device(i), &codec.Enroll{})]++
		}
		if counts[codec.CallUnavailable] == 0 {
			return counts[codec.CallOK]
		}
		for s.finish(); len(s.rules.waiting.queue) > 0; s.finish() {
			s.do("wait %v", enrollEvery)
			s.begin(s.rules.Upkeep(&s.facts))
		}
	}
	s.t.Fatal("some devices get no answer")
	return 0
}

// A fleet is admitted, readmitted and revoked in a few entries, each of which fits into a request.
func TestFleet(t *testing.T) {
	const devices, limit = 10_000, 5000
	name := strings.Repeat("n", codec.MaxInvitationName)
	s := newScript(t)
	s.do("restrict")
	s.do("invite %s write %d replica for=1000h", name, limit)
	for i := range devices {
		s.do("bring %s %s", device(i), name)
	}
	require.Equal(t, limit, s.enrollAll(devices))
	s.view(func(tx *state.Tx) {
		i, _ := access.Find(tx, name)
		require.Equal(t, []int{limit, limit, 0}, []int{i.Limit(), i.Used(tx), i.Free(tx)})
		require.Len(t, access.Changes(tx, 100), 4, "one for the first replica, and one for each batch")
	})

	s.do("recover")
	for range 3 {
		s.do("readmit")
	}
	require.Equal(t, limit, s.enrollAll(devices))

	s.do("close %s", name)
	writes := 0
	for ; s.ask("A", &codec.Revoke{Invitation: name}) != 0 && writes < 10; writes++ {
		s.finish()
	}
	require.Equal(t, 3, writes)
	require.Zero(t, s.enrollAll(devices))
}

// A batch fits into a request also if each replica has an invitation of its own.
func TestInvitationForEachReplica(t *testing.T) {
	s := newScript(t)
	s.do("restrict")
	for i := range access.MaxBatch {
		s.do("invite %064d write 1 replica for=1000h expires=1000h", i)
		s.do("bring %s %064d", device(i), i)
	}
	require.Equal(t, access.MaxBatch, s.enrollAll(access.MaxBatch))
}

// An invitation keeps its limit, and a removed replica stays out, whenever writes are applied or lost.
func TestRandomAdmissions(t *testing.T) {
	const devices, limit = 30, 12
	for seed := range uint64(20) {
		random, s := rand.New(rand.NewPCG(seed, 0)), newScript(t)
		s.do("restrict")
		s.do("invite all write %d", limit)
		for i := range devices {
			s.do("bring %s all", device(i))
			s.do("present %s all", device(i))
		}
		replicas, members, removed := map[codec.PeerID]bool{}, map[codec.PeerID]bool{}, map[codec.PeerID]bool{}
		for range 300 {
			switch peer := device(random.IntN(devices)); random.IntN(12) {
			case 0, 1:
				s.finish()
			case 2: // another leader
				s.write = nil
				s.rules.WriteEnded()
			case 3:
				s.do("wait 70ms")
				s.begin(s.rules.Upkeep(&s.facts))
			case 4:
				if replicas[peer] {
					s.do("remove %s", peer)
					removed[peer] = true
				}
			case 5:
				_, a, w := s.rules.Admit(&s.facts, peer)
				if s.begin(w); a.Status == 0 {
					members[peer] = true
					require.False(t, removed[peer], "seed %d", seed)
				}
			default:
				if s.ask(peer, &codec.Enroll{}) == codec.CallOK {
					replicas[peer] = true
					require.False(t, removed[peer], "seed %d", seed)
				}
			}
		}
		s.enrollAll(devices)
		s.view(func(tx *state.Tx) {
			i, _ := access.Find(tx, "all")
			require.Equal(t, limit, i.Used(tx), "seed %d", seed)
			for peer := range access.Replicas(tx) {
				members[peer] = true
			}
			require.LessOrEqual(t, len(members), limit, "seed %d", seed)
		})
	}
}

// A leader of release 0.2.0 finds no key in an invitation for replicas, and only the places that replicas have left. It
// protects the rows of replicas, and deletes them when it restricts a group.
func TestRowsOfReleases(t *testing.T) {
	s := newScript(t)
	s.do("restrict")
	s.do("invite shops read 5 replica expires=1h")
	s.do("bring %s shops", device(0))
	require.Equal(t, 1, s.enrollAll(1))
	s.view(func(tx *state.Tx) {
		rows := map[string]int{}
		for _, table := range []string{"invitations", "admissions"} {
			prefix := state.Prefix(state.AccessMachine, table)
			tx.Scan(prefix, state.End(prefix), false, func(key string, data []byte) bool {
				if rows[table]++; table == "admissions" {
					require.Zero(t, tx.Left(key))
					return true
				}
				var old struct {
					Key   ed25519.PublicKey
					Nodes int
				}
				require.NoError(t, value.DecodeKnown(data, &old))
				require.Empty(t, old.Key)
				require.Equal(t, 4, old.Nodes)
				require.InDelta(t, time.Hour, tx.Left(key), float64(time.Minute), "the count keeps the row's expiry")
				return true
			})
		}
		require.Equal(t, map[string]int{"invitations": 1, "admissions": 1}, rows)
	})
}

// A peer cannot use the proof of another one.
func TestProofOfAnotherPeer(t *testing.T) {
	s := newScript(t)
	s.do("restrict")
	s.do("invite servers operate -1")
	s.rules.invitees.PresentReplica("T", s.present("S", "servers"))
	require.Equal(t, codec.CallRefused, s.ask("T", &codec.Enroll{}))
	require.False(t, s.rules.invitees.Anchors(s.facts.Now, "T", s.present("S", "servers")))
	require.False(t, s.rules.invitees.Anchors(s.facts.Now, "T", nil))
}
