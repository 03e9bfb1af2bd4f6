package bench

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/ops/bench/stage"
)

// logSpec describes a log. It has a founding, the admissions of the other voters, the
// opening of one client session, Entries commands in that session, and no-ops that fill
// the last block. All entries have term 1. Equal specs give equal bytes.
type logSpec struct {
	Entries int
	Size    int // bytes of the row that each command sets
	Keys    int // number of different rows
	Seed    uint64
	Voters  []voter
}

// voter is a member that the log admits.
type voter struct {
	Peer   codec.PeerID
	RaftID codec.RaftID
	Addrs  []string
}

// inFlight is how many of its earlier commands had no result when a client sent a
// command.
const inFlight = 64

// logWriter generates the blocks of a log in order.
type logWriter struct {
	spec    logSpec
	rng     *rand.PCG
	chain   state.Chain
	next    codec.Index
	seq     uint64
	entries []codec.Entry // entries of the current block
	data    []byte        // encoded commands; the entries refer to them
	row     []byte        // buffer for the row's data
	fill    codec.BlockFill
	encoded []byte
}

func newLogWriter(spec logSpec) *logWriter {
	return &logWriter{spec: spec, next: 1, rng: rand.NewPCG(spec.Seed, 0)}
}

// block returns the encoding of the next block, or nil after the last one. It is valid
// until the next call.
func (w *logWriter) block() ([]byte, error) {
	w.entries, w.data = w.entries[:0], w.data[:0]
	for {
		e, err := w.entry()
		if err != nil {
			return nil, err
		}
		if e.Kind == codec.KindNoop && len(w.entries) == 0 {
			return nil, nil // the log is complete
		}
		w.entries = append(w.entries, e)
		w.next++
		if w.fill.Add(len(e.Data)) {
			break
		}
	}
	var err error
	w.encoded, err = codec.AppendBlock(w.encoded[:0], w.entries)
	return w.encoded, err
}

// table begins the keys of the rows.
var table = state.Prefix("bench", "rows")

// entry generates the entry at index next.
func (w *logWriter) entry() (codec.Entry, error) {
	voters, from := codec.Index(len(w.spec.Voters)), len(w.data)
	switch {
	case w.next == 1:
		v := w.spec.Voters[0]
		nonce := make([]byte, codec.FoundingNonce)
		binary.BigEndian.PutUint64(nonce, w.spec.Seed)
		return consensus.Founding(v.RaftID, codec.ConfigContext{Peer: v.Peer, Addrs: v.Addrs, Nonce: nonce, Target: len(w.spec.Voters)})
	case w.next <= voters:
		v := w.spec.Voters[w.next-1]
		return consensus.Admission(w.next, v.RaftID, codec.ConfigContext{Peer: v.Peer, Role: codec.RoleVoter, Addrs: v.Addrs})
	case w.next == voters+1: // opens the client session
		w.data = codec.AppendCommand(w.data, codec.Command{Payload: make([]byte, codec.OpenNonce)})
	case w.seq < uint64(w.spec.Entries):
		w.seq++
		key := binary.BigEndian.AppendUint64([]byte(table), w.rng.Uint64()%uint64(w.spec.Keys))
		w.row = stage.AppendRandom(w.row[:0], w.rng, w.spec.Size)
		c := codec.Command{Session: codec.SessionID(voters + 1), Seq: w.seq, Low: max(w.seq, inFlight) - inFlight + 1}
		w.data = w.chain.Set(w.data, c, string(key), w.row)
	default:
		return codec.Entry{Index: w.next, Term: 1, Kind: codec.KindNoop}, nil
	}
	return codec.Entry{Index: w.next, Term: 1, Kind: codec.KindCommand, Data: w.data[from:len(w.data):len(w.data)]}, nil
}

// ledgerStep is how many bytes of blocks go into one write of a ledger.
const ledgerStep = 4 << 20

// writeLog generates the log and passes it to release in steps, as Ledger.Release needs
// it. release may keep the data. bytes is the size of all blocks.
func writeLog(spec logSpec, release func(first uint64, blocks [][]byte) error) (bytes int64, err error) {
	w := newLogWriter(spec)
	var first uint64
	var blocks [][]byte
	held := 0
	for {
		data, err := w.block()
		if err != nil {
			return 0, fmt.Errorf("make the log: %w", err)
		}
		if held >= ledgerStep || data == nil && held > 0 {
			if err := release(first, blocks); err != nil {
				return 0, err
			}
			first, blocks, held = first+uint64(len(blocks)), nil, 0
		}
		if data == nil {
			return bytes, nil
		}
		blocks = append(blocks, append([]byte(nil), data...))
		held, bytes = held+len(data), bytes+int64(len(data))
	}
}
