package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/ops/bench/stage"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

var kills = flag.Int("kills", 2, "how often TestKilledCatchup kills the joining node")

// partVictim is a joiner that reports its progress.
const partVictim = "victim"

// TestMain lets the test program act as a part, like the command.
func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == "play" {
		parts[partVictim], parts[partMember] = newVictim, newSlowMember
		log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
		if err := Play(context.Background(), os.Args[2], os.Stdin, os.Stdout, log); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	flag.Parse()
	os.Exit(m.Run())
}

// newSlowMember returns a member whose serve rate can be limited, so that a kill comes in time.
func newSlowMember(log *slog.Logger) stage.Part {
	m := &member{log: log}
	p := m.part()
	p.Verbs["limit"] = stage.On(func(_ context.Context, rate int64) (none, error) {
		m.group.SetServeRate(rate)
		return none{}, nil
	})
	return p
}

// victim joins like a joiner, and continues while it is asked for its progress.
type victim struct{ joiner }

func newVictim(log *slog.Logger) stage.Part {
	v := &victim{joiner{log: log}}
	return stage.Part{
		Verbs: map[string]stage.Verb{"open": stage.On(v.open), "join": stage.On(v.join), "stands": stage.On(v.stands), "digest": stage.On(v.digest)},
		Close: v.close,
	}
}

func (v *victim) join(ctx context.Context, _ none) (_ none, err error) {
	v.group, err = v.node.Join(ctx, groupConfig(), kv.Machine)
	return none{}, err
}

// standing is the progress of a catch-up.
type standing struct {
	From    uint64 // the first missing block at the start
	Arrived uint64 // bytes of blocks that arrived in this session
	Over    bool
}

func (v *victim) stands(context.Context, none) (standing, error) {
	s := v.group.Status()
	out := standing{From: s.Blocks, Over: s.LastSync != nil || s.Phase == logmesh.PhaseOnline}
	if s.Sync != nil {
		out.From, out.Arrived = s.Sync.From, s.Sync.Doubled
		for _, p := range s.Sync.Peers {
			out.Arrived += p.Bytes
		}
	}
	return out, nil
}

// applied is the digest of a node at an index.
type applied struct {
	Peer   codec.PeerID
	Index  codec.Index
	Digest []byte
}

// digest returns the digest once the entry at index last is applied. Later entries may follow: the log is old, so its
// leader notes the time.
func (v *victim) digest(ctx context.Context, last codec.Index) (applied, error) {
	s, err := v.group.Wait(ctx, logmesh.Applied(last))
	return applied{v.node.ID(), s.Applied, s.Digest[:]}, err
}

// A node that is killed during a catch-up continues where its ledger ends. After each
// kill it fetches at most one window again (fault P3).
func TestKilledCatchup(t *testing.T) {
	longtest.Heavy(t)
	k := &killing{t: t, catchup: &catchup{CatchupConfig: CatchupConfig{
		Entries: 100_000 + 30_000**kills, Size: 128, Peers: 3, Keys: 1_000_000, // the state is not smaller than the log
		Stage: Stage{Self: Self{os.Args[0], "play"}, Dir: t.TempDir(), Timeout: 30 * time.Minute, Say: t.Logf},
	}}}
	var err error
	k.Stage, err = k.Open(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, k.Stage.Close(nil)) }()
	require.NoError(t, k.prepare())
	_, err = stage.All[none](k.Stage, k.members, "limit", stage.Same(int64(16<<20)))
	require.NoError(t, err)
	k.run()
}

// killing kills a joiner again and again.
type killing struct {
	t *testing.T
	*catchup
	rng *rand.Rand

	nodes       int // nodes that started with an empty directory
	killed      int
	again, most int64 // bytes that were fetched again: in total, and the maximum for one kill
}

func (k *killing) run() {
	seed := uint64(time.Now().UnixNano())
	k.t.Logf("seed %d", seed)
	k.rng = rand.New(rand.NewPCG(seed, 0))
	var last standing // of the previous process
	for {
		v := k.start()
		begin := k.stands(v)
		if k.killed > 0 {
			k.judge(last, begin)
		}
		if k.killed == *kills {
			k.finish(v)
			break
		}
		if last = k.live(v); last.Over {
			k.finish(v)
			k.nodes++
			last = standing{}
			continue
		}
		require.NoError(k.t, v.Kill())
		_ = v.End() // the error says that it was killed
		k.killed++
	}
	k.t.Logf("%d kills, %d nodes, log of %d bytes: %d bytes fetched again, at most %d by one kill",
		k.killed, k.nodes+1, k.written.Bytes, k.again, k.most)
}

// start starts the node on the directory of the previous process.
func (k *killing) start() *stage.Process {
	p, err := k.Start(partVictim, "victim")
	require.NoError(k.t, err)
	_, err = stage.Do[none](p, "open", joinerPlace{k.place(fmt.Sprintf("joiner%d", k.nodes)), k.addrs})
	require.NoError(k.t, err)
	_, err = stage.Do[none](p, "join", none{})
	require.NoError(k.t, err)
	return p
}

func (k *killing) stands(v *stage.Process) standing {
	s, err := stage.Do[standing](v, "stands", none{})
	require.NoError(k.t, err)
	return s
}

// live lets v run until it has fetched a random part of what it lacks, and returns its last progress.
func (k *killing) live(v *stage.Process) (s standing) {
	until := uint64(k.rng.Int64N(k.written.Bytes / 2))
	for s = k.stands(v); !s.Over && s.Arrived < until; s = k.stands(v) {
	}
	return s
}

// judge counts the bytes that had arrived and were lost.
func (k *killing) judge(last, now standing) {
	mean := k.written.Bytes / int64(k.written.Head.Blocks)
	kept := int64(now.From-min(now.From, last.From)) * mean
	twice := max(int64(last.Arrived)-kept, 0)
	require.LessOrEqual(k.t, twice, int64(window), "kill %d: %d bytes had arrived, %d were kept", k.killed, last.Arrived, kept)
	k.again, k.most = k.again+twice, max(k.most, twice)
}

// finish lets v complete the catch-up, and checks that its rows are what the log means.
func (k *killing) finish(v *stage.Process) {
	got, err := stage.Do[applied](v, "digest", k.written.Head.Last)
	require.NoError(k.t, err)
	require.NoError(k.t, v.End())
	want, err := state.Open(state.NewMemory())
	require.NoError(k.t, err)
	_, err = writeLog(k.spec, func(_ uint64, blocks [][]byte) error {
		for _, data := range blocks {
			var b codec.Block
			if err := codec.DecodeBlock(data, &b); err != nil {
				return err
			}
			if err := want.Apply(time.Now(), b.Entries(), nil); err != nil {
				return err
			}
		}
		return nil
	})
	require.NoError(k.t, err)
	if got.Index > k.written.Head.Last {
		m, err := k.place(fmt.Sprintf("joiner%d", k.nodes)).open(got.Peer)
		require.NoError(k.t, err)
		later, err := m.Ledger.Read(k.written.Head.Last+1, got.Index, 1<<20)
		require.NoError(k.t, errors.Join(err, m.Close()))
		require.NoError(k.t, want.Apply(time.Now(), later, nil))
	}
	hash := want.At().Hash
	require.Equal(k.t, hash[:], got.Digest)
}
