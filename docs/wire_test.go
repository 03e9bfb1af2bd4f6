package docs_test

import (
	"bytes"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/bits"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/zeebo/blake3"
	"golang.org/x/crypto/chacha20poly1305"
)

func unhex(t *testing.T, s string) []byte {
	b, err := hex.DecodeString(s)
	require.NoError(t, err, s)
	return b
}

// said is one frame of an example in wire.md, as a reader of the documents reads it.
type said struct {
	way, name string
	fields    fields
	raw       []byte // of a sealed frame, which has no fields
}

// example reads the frames of an example, and what it says in front of them.
func example(t *testing.T, f forms, name string) (notes map[string]string, frames []said) {
	page, err := os.ReadFile("wire.md")
	require.NoError(t, err)
	block := regexp.MustCompile("(?s)```text example=" + name + "\n(.*?)```").FindSubmatch(page)
	require.NotNil(t, block, name)
	notes = map[string]string{}
	var raw []byte
	end := func() {
		if len(frames) == 0 {
			return
		}
		if last := &frames[len(frames)-1]; strings.HasSuffix(last.name, ", sealed") {
			last.raw = raw
		} else {
			last.fields = readFrame(t, f, last.name, raw)
		}
		raw = nil
	}
	for line := range strings.Lines(string(block[1])) {
		way, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch {
		case way == "→" || way == "←":
			end()
			frames = append(frames, said{way: way, name: rest})
		case len(frames) == 0 && rest != "":
			note := regexp.MustCompile(`^(.*?)  +(.*)$`).FindStringSubmatch(strings.TrimSpace(line))
			notes[note[1]] = note[2]
		case way != "":
			raw = append(raw, unhex(t, hexLine.FindString(line))...)
		}
	}
	end()
	return notes, frames
}

func readFrame(t *testing.T, f forms, name string, raw []byte) fields {
	require.Equal(t, name, f.frames[fmt.Sprintf("%#x", raw[0])])
	require.EqualValues(t, len(raw)-5, binary.BigEndian.Uint32(raw[1:]))
	v, err := decodeCBOR(raw[5:])
	require.NoError(t, err, name)
	require.NoError(t, f.check(name, v))
	return v.(fields)
}

// TestWireBond proves the group key as wire.md says, from the example alone.
func TestWireBond(t *testing.T) {
	notes, frames := example(t, readForms(t), "bond")
	require.Len(t, frames, 4)
	sealed, travels := example(t, readForms(t), "seal")
	require.Len(t, travels, 1)
	key, err := hkdf.Key(sha256.New, unhex(t, notes["group key"]), nil, "logmesh/1/bond", 32)
	require.NoError(t, err)
	require.Equal(t, notes["bond key"], hex.EncodeToString(key))
	dialer, listener, proof, accept := frames[0].fields, frames[1].fields, frames[2].fields, frames[3].fields
	begin := func(label string, kind byte) [][]byte {
		return [][]byte{
			[]byte(label),
			{kind},
			[]byte(notes["dialer"]), []byte(notes["listener"]),
			dialer[2].([]byte), listener[2].([]byte), dialer[1].([]byte),
		}
	}
	mac := func(side byte, who fields) []byte {
		parts := append(begin("logmesh/1/bond", side), who[2].([]byte),
			[]byte(who[3].(string)), binary.BigEndian.AppendUint64(nil, who[4].(uint64)))
		if side == 1 {
			parts = append(parts, nil) // no logs before
		}
		sum := hmac.New(sha256.New, key)
		_, _ = sum.Write(withLengths(parts...))
		return sum.Sum(nil)
	}
	require.Equal(t, proof[1], mac(1, proof), "the dialer's proof")
	require.Equal(t, accept[1], mac(2, accept), "the listener's proof")

	key, err = hkdf.Key(sha256.New, unhex(t, notes["group key"]), nil, "logmesh/2/bond", 32)
	require.NoError(t, err)
	require.Equal(t, sealed["seal key"], hex.EncodeToString(key))
	aead, err := chacha20poly1305.NewX(key)
	require.NoError(t, err)
	frame := travels[0].raw
	plain, err := aead.Open(nil, frame[5:29], frame[29:], withLengths(begin("logmesh/2/bond", frame[0])...))
	require.NoError(t, err)
	opened, err := decodeCBOR(plain)
	require.NoError(t, err)
	require.Equal(t, proof, opened, "the sealed proof")
}

// withLengths joins fields, each after its length in 4 bytes.
func withLengths(parts ...[]byte) (out []byte) {
	for _, part := range parts {
		out = append(binary.BigEndian.AppendUint32(out, uint32(len(part))), part...)
	}
	return out
}

// TestWireCalls: the table of calls in wire.md has each question of FORMATS.md, whose frames package codec
// compares with its own.
func TestWireCalls(t *testing.T) {
	var questions, listed []string
	for _, row := range regexp.MustCompile(`(?m)^\| 0x\w+ \| (\w+) \|.*\| call \|$`).FindAllStringSubmatch(read(t, "codec/FORMATS.md"), -1) {
		questions = append(questions, row[1])
	}
	require.NotEmpty(t, questions)
	_, table, _ := strings.Cut(read(t, "docs/wire.md"), "\n| question |")
	table, _, _ = strings.Cut(table, "\n\n")
	for _, row := range strings.Split(table, "\n")[2:] {
		listed = append(listed, regexp.MustCompile(`[A-Z]\w+`).FindAllString(strings.Split(row, "|")[1], -1)...)
	}
	slices.Sort(listed)
	require.ElementsMatch(t, questions, slices.Compact(listed))
}

// TestWireFetch proves the block as wire.md says, from the example alone.
func TestWireFetch(t *testing.T) {
	_, frames := example(t, readForms(t), "fetch")
	require.Len(t, frames, 6)
	head, leaves, block := frames[1].fields[3].([]any), frames[3].fields, frames[4].fields
	list := leaves[4].([]any)
	tree, first := leaves[3].(uint64), 32*leaves[2].(uint64)
	require.Equal(t, head[0], tree)
	require.Equal(t, head[2], wireRoot(tree, first, leaves[5].([]any), list, leaves[6].([]any)))
	data := block[4].([]byte)
	require.Equal(t, list[block[2].(uint64)-first], blake(append([]byte{0}, data...)))
	columns, err := decodeCBOR(data)
	require.NoError(t, err)
	require.Equal(t, fields{
		1: block[2].(uint64)*128 + 1, 2: []any{uint64(128), uint64(1)}, 3: []any{uint64(128), uint64(0)},
		4: slicesOf(uint64(0), 128), 5: []byte{},
	}, columns)
}

func slicesOf(v any, n int) (list []any) {
	for range n {
		list = append(list, v)
	}
	return list
}

func blake(data []byte) []byte {
	sum := blake3.Sum256(data)
	return sum[:]
}

// wireRoot is the recipe of wire.md, "Proving a block".
func wireRoot(tree, first uint64, left, leaves, right []any) []byte {
	type part struct {
		hash   []byte
		covers uint64
	}
	var stack []part
	join := func() {
		a, b := stack[len(stack)-2], stack[len(stack)-1]
		stack = append(stack[:len(stack)-2], part{blake(bytes.Join([][]byte{{1}, a.hash, b.hash}, nil)), a.covers + b.covers})
	}
	push := func(hash any, covers uint64) {
		stack = append(stack, part{hash.([]byte), covers})
		for len(stack) > 1 && stack[len(stack)-1].covers == stack[len(stack)-2].covers {
			join()
		}
	}
	rest := first
	for _, hash := range left {
		covers := uint64(1) << (63 - bits.LeadingZeros64(rest))
		push(hash, covers)
		rest -= covers
	}
	for _, hash := range leaves {
		push(hash, 1)
	}
	at := first + uint64(len(leaves))
	for _, hash := range right {
		covers := uint64(1) << bits.TrailingZeros64(at)
		for at+covers > tree {
			covers /= 2
		}
		push(hash, covers)
		at += covers
	}
	for len(stack) > 1 {
		join()
	}
	return stack[0].hash
}

// The recipe gives the golden roots, whatever the group.
func TestWireRoots(t *testing.T) {
	data, _ := vectors(t, "tree.txt")
	var leaves []any
	for n := range 70 {
		leaves = append(leaves, blake([]byte{0, byte(n)}))
	}
	// range is the compact range [from, to).
	compact := func(from, to uint64) (list []any) {
		for from < to {
			size := uint64(1) << min(bits.TrailingZeros64(from), 32)
			for from+size > to {
				size /= 2
			}
			list = append(list, wireRoot(size, 0, nil, leaves[from:from+size], nil))
			from += size
		}
		return list
	}
	for _, size := range []uint64{1, 2, 3, 9, 31, 32, 33, 64, 69} {
		for first := uint64(0); first < size; first += 32 {
			end := min(first+32, size)
			got := wireRoot(size, first, compact(0, first), leaves[first:end], compact(end, size))
			require.Equal(t, data[fmt.Sprintf("root of %d", size)], got, "%d, group from %d", size, first)
		}
	}
}
