package p2p

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

var updateDocs = flag.Bool("update", false, "rewrite the examples in docs/wire.md; a changed byte breaks the protocol")

// The group and the keys of both examples in docs/wire.md.
var (
	wireKey   = bytes.Repeat([]byte{0x07}, GroupKeySize)
	wireGroup = codec.GroupIDOf(codec.NetworkIDOf("local"), "main")
	wireLog   = codec.LogIDOf([]byte("entry 1"))
)

// TestWireDocument compares the examples of docs/wire.md with the output of this code.
func TestWireDocument(t *testing.T) {
	const name = "../docs/wire.md"
	page, err := os.ReadFile(name)
	require.NoError(t, err)
	for what, want := range map[string]string{"bond": bondExample(t), "seal": sealExample(t), "fetch": fetchExample(t)} {
		fence := regexp.MustCompile("(?s)```text example=" + what + "\n.*?```")
		block := "```text example=" + what + "\n" + want + "```"
		require.Len(t, fence.FindAll(page, -1), 1, what)
		if *updateDocs {
			page = fence.ReplaceAllLiteral(page, []byte(block))
			continue
		}
		require.Equal(t, block, string(fence.Find(page)), "%s, example %s: -update rewrites it", name, what)
	}
	if *updateDocs {
		require.NoError(t, os.WriteFile(name, page, 0o644))
	}
}

// wireBond is the bond of the examples, and the dialer's proof in it.
func wireBond(t *testing.T) (x exchange, key [32]byte, says codec.Proof, proof *codec.Proof) {
	x = exchange{
		group: wireGroup, dialer: peerOf(t, 1), listener: peerOf(t, 2),
		dialerNonce: wireHash(0xd1), listenerNonce: wireHash(0x12),
	}
	says, key = codec.Proof{Log: wireLog, Machine: "kv/1", Version: 5}, derive(wireKey, bondLabel)
	return x, key, says, &codec.Proof{MAC: x.prove(key, sideDialer, says), Log: says.Log, Machine: says.Machine, Version: says.Version, Oldest: codec.OldestVersion}
}

// bondExample returns the transcript of a successful bond.
func bondExample(t *testing.T) string {
	x, key, says, proof := wireBond(t)
	var out transcript
	out.note("group key  %x", wireKey)
	out.note("bond key   %x", key[:])
	out.note("dialer     %s", x.dialer)
	out.note("listener   %s", x.listener)
	out.frame(t, "→", &codec.Hello{Group: x.group, Nonce: x.dialerNonce})
	out.frame(t, "←", &codec.Hello{Group: x.group, Nonce: x.listenerNonce})
	out.frame(t, "→", proof)
	out.frame(t, "←", &codec.Accept{MAC: x.prove(key, sideListener, says), Log: says.Log, Machine: says.Machine, Version: says.Version})
	return out.String()
}

// sealExample returns the sealed Proof of bondExample.
func sealExample(t *testing.T) string {
	x, _, _, proof := wireBond(t)
	plain, err := codec.Encode(proof)
	require.NoError(t, err)
	key, nonce := derive(wireKey, sealLabel), bytes.Repeat([]byte{0x5e}, 24)
	h := handshake{exchange: x}
	sealed := newSeal(wireKey, sealLabel).aead.Seal(nil, nonce, plain, h.bound(codec.TypeProof))
	var out transcript
	out.note("seal key  %x", key[:])
	out.note("\n→ Proof, sealed")
	out.line(codec.AppendFrameHead(nil, codec.TypeProof, len(nonce)+len(sealed)), fmt.Sprintf("type, %d bytes", len(nonce)+len(sealed)))
	out.line(nonce, "nonce")
	out.line(sealed, "ciphertext and tag")
	return out.String()
}

// fetchExample returns the transcript of a sync stream that fetches the last of 34
// blocks.
func fetchExample(t *testing.T) string {
	const blocks = 34
	log, tree := wireBlocks(t, blocks)
	number := uint64(blocks - 1)
	group := number / codec.ProofGroup
	var leaves []codec.Hash
	for n := group * codec.ProofGroup; n < blocks; n++ {
		leaves = append(leaves, codec.Leaf(log[n]))
	}
	before := codec.NewTree()
	for n := range group * codec.ProofGroup {
		before.Append(codec.Leaf(log[n]), nil)
	}
	head := codec.Head{Blocks: blocks, Last: blocks * codec.BlockEntries, Root: tree.Root()}
	rounded := codec.SizedRoot{Blocks: group * codec.ProofGroup, Root: before.Root()}
	held, newest := []codec.BlockRange{{From: 0, To: blocks}}, codec.BlockDigest{Block: number}
	const horizon = 1
	var out transcript
	out.frame(t, "→", &codec.Open{Group: wireGroup, Log: wireLog, Nonce: 1})
	out.frame(t, "←", &codec.AvailabilityReply{
		Held: held, Head: head, Rounded: rounded,
		Committed: codec.Cursor{Index: head.Last, Term: 1}, Horizon: horizon, Voter: true, Digest: newest,
	})
	out.frame(t, "→", &codec.Fetch{Lease: 1, Tree: blocks, Ranges: []codec.WantRange{{From: number, To: number + 1}}})
	out.frame(t, "←", &codec.Leaves{Lease: 1, Group: group, Tree: blocks, Leaves: leaves, Left: before.Frontier()})
	out.frame(t, "←", &codec.Blocks{Lease: 1, Number: number, Data: log[number]})
	out.frame(t, "←", &codec.End{
		Lease: 1, Sent: 1, Last: number, Reason: codec.EndDone, Held: held, Head: head, Horizon: horizon, Digest: newest,
	})
	return out.String()
}

// wireBlocks returns a log of n blocks of no-ops of term 1, and its tree. (A real log
// begins with the founding.)
func wireBlocks(t *testing.T, n int) (blocks [][]byte, tree *codec.Tree) {
	tree = codec.NewTree()
	for i := range n {
		entries := make([]codec.Entry, codec.BlockEntries)
		for k := range entries {
			entries[k] = codec.Entry{Index: codec.Index(i*codec.BlockEntries + k + 1), Term: 1, Kind: codec.KindNoop}
		}
		block, err := codec.AppendBlock(nil, entries)
		require.NoError(t, err)
		tree.Append(codec.Leaf(block), nil)
		blocks = append(blocks, block)
	}
	return blocks, tree
}

// peerOf returns the peer id of the seed that repeats byte b.
func peerOf(t *testing.T, b byte) codec.PeerID {
	key, _, err := identity(bytes.Repeat([]byte{b}, SeedSize))
	require.NoError(t, err)
	id, err := peer.IDFromPrivateKey(key)
	require.NoError(t, err)
	return codec.PeerID(id.String())
}

func wireHash(b byte) codec.Hash { return codec.Hash(bytes.Repeat([]byte{b}, 32)) }

// transcript has frames in hexadecimal, with at least one line and a comment for each
// field.
type transcript struct{ strings.Builder }

func (o *transcript) note(format string, args ...any) { fmt.Fprintf(o, format+"\n", args...) }

// frame writes a frame: its head, the head of its map, then key and value of each field.
func (o *transcript) frame(t *testing.T, way string, m codec.Message) {
	frame, err := codec.AppendFrame(nil, m)
	require.NoError(t, err)
	body := frame[codec.FrameHead:]
	if o.Len() > 0 {
		o.note("")
	}
	o.note("%s %v", way, codec.TypeOf(m))
	o.line(frame[:codec.FrameHead], fmt.Sprintf("type, %d bytes", len(body)))
	var fields map[uint64]cbor.RawMessage
	require.NoError(t, cbor.Unmarshal(body, &fields))
	o.line(body[:1], fmt.Sprintf("%d fields", len(fields)))
	used := 1
	typ := reflect.TypeOf(m).Elem()
	for i := range typ.NumField() {
		number, _, _ := strings.Cut(typ.Field(i).Tag.Get("cbor"), ",")
		key, err := strconv.ParseUint(number, 10, 64)
		require.NoError(t, err)
		if value, ok := fields[key]; ok {
			used += o.field(t, key, value, typ.Field(i).Name)
		}
	}
	require.Equal(t, len(body), used, "%v: all of it is shown", codec.TypeOf(m))
}

// field returns how many bytes it has shown.
func (o *transcript) field(t *testing.T, key uint64, value []byte, name string) int {
	encoded, err := cbor.Marshal(key)
	require.NoError(t, err)
	if len(value) <= 8 {
		text, err := cbor.Diagnose(value)
		require.NoError(t, err)
		name += ": " + text
	}
	o.line(append(encoded, value...), name)
	return len(encoded) + len(value)
}

// line writes bytes, 24 in a line, with a comment on the first.
func (o *transcript) line(data []byte, comment string) {
	for first := true; len(data) > 0; first = false {
		n := min(24, len(data))
		text := hex.EncodeToString(data[:n])
		if first {
			text = fmt.Sprintf("%-48s  %s", text, comment)
		}
		o.note("%s", text)
		data = data[n:]
	}
}
