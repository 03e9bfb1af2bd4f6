package state

import (
	"bytes"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/internal/testing/golden"
)

// The tests here fail if an encoding of stored rows or of log entries changes. Stored databases and the other
// members then have other bytes: see FORMAT.md.

type placeKey struct {
	City string
	At   [2]int8
}

func TestGoldenKeys(t *testing.T) {
	values := []any{
		"", "a", "a\x00b", "a\x01", false, true, int8(-1), int64(1), uint16(258), float32(1.5), -1.5, math.Inf(1),
		time.Date(2001, 2, 3, 4, 5, 6, 7, time.UTC),
		[2]string{"a", "b"},
		placeKey{"Ulm", [2]int8{-1, 1}},
	}
	name := func(x any) string { return fmt.Sprintf("%T %#v", x, x) }
	var vectors []golden.Vector
	for _, x := range values {
		vectors = append(vectors, golden.Of(name(x), "", AppendKey(nil, reflect.ValueOf(x))))
	}
	prefix, zero := Prefix("bank", "accounts"), Prefix("b\x00", "")
	vectors = append(vectors, golden.Of("prefix of bank, accounts", "", []byte(prefix)), golden.Of("prefix of a name with a zero byte", "", []byte(zero)))
	file := golden.Check(t, "keys.txt", "Keys of rows, and the prefixes of tables.", vectors)
	for _, x := range values {
		got := reflect.New(reflect.TypeOf(x)).Elem()
		rest, err := ParseKey(string(file[name(x)]), got)
		require.NoError(t, err)
		require.Empty(t, rest)
		require.Equal(t, x, got.Interface())
	}
	machine, table, rest, err := ParsePrefix(string(file["prefix of bank, accounts"]) + "rest")
	require.NoError(t, err)
	require.Equal(t, []string{"bank", "accounts", "rest"}, []string{machine, table, rest})
	machine, _, _, err = ParsePrefix(string(file["prefix of a name with a zero byte"]))
	require.NoError(t, err)
	require.Equal(t, "b\x00", machine)
}

func goldenPosition() Position {
	return Position{
		Index: 300, Term: 2, Version: 290, Hash: Hash(bytes.Repeat([]byte{0xaa}, 32)), Time: 1_700_000_000_000_000_000,
		Blocks: 2, Fill: codec.BlockFill{Entries: 44, Bytes: 4400}, BlockEnd: 256, AtBlock: Hash(bytes.Repeat([]byte{0xbb}, 32)),
	}
}

func goldenOrigin() *Origin {
	base := codec.Base{
		Blocks: 2, Last: codec.Cursor{Index: 299, Term: 2}, Frontier: []codec.Hash{}, Leaves: []codec.Hash{{1}, {2}},
		Config: codec.Configuration{Members: []codec.Member{}},
	}
	return &Origin{At: goldenPosition(), Base: base, Entries: []codec.Entry{{Index: 300, Term: 2, Kind: codec.KindCommand, Data: []byte("data")}}}
}

func TestGoldenRows(t *testing.T) {
	key := []byte(Prefix("m", "t") + "k")
	client := session{nonce: [codec.OpenNonce]byte{1, 2}, last: 300, low: 5}
	client.end(7, 5)
	at, origin := goldenPosition(), goldenOrigin()
	page, err := origin.Page()
	require.NoError(t, err)
	file := golden.Check(t, "rows.txt", "The other parts of rows.", []golden.Vector{
		golden.Of("version", "key "+VersionKey, AppendVersion(nil, Version)),
		golden.Of("value", "expiry, data", appendValue(nil, 0, []byte("data"))),
		golden.Of("value that expires", "", appendValue(nil, 1_700_000_000_000_000_000, []byte("data"))),
		golden.Of("key of the index row of an expiry", "", expiryKey(1_700_000_000_000_000_000, key)),
		golden.Of("key of a client session", "", sessionKey(258)),
		golden.Of("client session", "", client.append(nil)),
		golden.Of("position", "", at.append(nil)),
		golden.Of("first page of a checkpoint", "the rows with the position and the origin", page),
	})
	version, err := ParseVersion(file["version"])
	require.NoError(t, err)
	require.EqualValues(t, Version, version)
	expires, data := parseValue(file["value that expires"])
	require.EqualValues(t, 1_700_000_000_000_000_000, expires)
	require.Equal(t, "data", string(data))
	expires, data = parseValue(file["value"])
	require.Zero(t, expires)
	require.Equal(t, "data", string(data))
	require.EqualValues(t, 1_700_000_000_000_000_000, expiryOf(string(file["key of the index row of an expiry"])))
	var gotClient session
	require.NoError(t, gotClient.parse(file["client session"]))
	require.Equal(t, client, gotClient)
	var gotAt Position
	require.NoError(t, gotAt.parse(file["position"]))
	require.Equal(t, at, gotAt)
	var rows []string
	require.NoError(t, EachRow(file["first page of a checkpoint"], func(key, value []byte) error {
		if rows = append(rows, string(key)); string(key) == string([]byte{originKey}) {
			got, err := parseOrigin(at, value)
			require.NoError(t, err)
			require.Equal(t, origin, got)
		}
		return nil
	}))
	require.Equal(t, []string{"a", "b"}, rows)
}

func TestGoldenEntries(t *testing.T) {
	key := []byte(Prefix("m", "t") + "k")
	writes := []Write{{OpSet, key, appendValue(nil, 0, []byte("v"))}, {Op: OpDelete, Key: key}, {OpClear, key, []byte(End(string(key)))}}
	var entries []Entry
	for r := range maxResult {
		entries = append(entries, Entry{On: [8]byte{1, 2, 3, 4, 5, 6, 7, 8}, Time: 1_700_000_000_000_000_000, Result: r, Answer: []byte("answer"), Writes: []Write{}})
	}
	entries[ResultOK].Writes = writes
	call := Request{Procedure: "bank.pay", Argument: []byte("argument")}
	update := Request{Version: 290, Writes: writes[:1], Reads: Reads{keys: map[string]struct{}{string(key): {}}, spans: []span{{"ta", "tb"}}}}
	failure := fmt.Errorf("outer: %w", fmt.Errorf("inner"))
	hash, _ := next(Hash{1}, []byte("entry"), nil)
	var vectors []golden.Vector
	for i := range entries {
		vectors = append(vectors, golden.Of(fmt.Sprint("entry with result ", entries[i].Result), "", entries[i].append(nil)))
	}
	file := golden.Check(t, "entries.txt", "Payloads of commands in the log, and requests to the leader, of format "+Format+".", append(
		vectors, golden.Of("call", "", call.Append(nil)), golden.Of("update", "", update.Append(nil)),
		golden.Of("error", "an answer with result 1", value.EncodeError(failure)),
		golden.Of("running hash", "after 01 00 … and the entry \"entry\"", hash[:]),
	))
	require.Equal(t, "kv/1", Format, "the format has new entries: keep those of the old one")
	for _, want := range entries {
		var got Entry
		require.NoError(t, got.parse(file[fmt.Sprint("entry with result ", want.Result)]))
		require.Equal(t, len(want.Writes), len(got.Writes))
		got.Writes = append([]Write{}, got.Writes...)
		require.Equal(t, want, got)
	}
	var got Request
	require.NoError(t, got.parse(file["call"]))
	require.Equal(t, call, got)
	got = Request{}
	require.NoError(t, got.parse(file["update"]))
	update.Reads.order()
	require.Equal(t, update, got)
	require.Equal(t, []string{"outer: inner", "inner"}, value.DecodeTexts(file["error"]))
}

// A state applies entries, is cut into pages, and is backed up: all rows with their keys.
func TestGoldenState(t *testing.T) {
	memory := NewMemory()
	s, err := Open(memory)
	require.NoError(t, err)
	entry := Entry{Time: 1, Writes: []Write{
		{OpSet, []byte(Prefix("m", "t") + "a"), appendValue(nil, 0, []byte("1"))},
		{OpSet, []byte(Prefix("m", "t") + "b"), appendValue(nil, 5, []byte("2"))},
	}}
	open := codec.AppendCommand(nil, codec.Command{Payload: bytes.Repeat([]byte{0xab}, codec.OpenNonce)})
	write := codec.AppendCommand(nil, codec.Command{Session: 1, Seq: 1, Low: 1, Payload: entry.append(nil)})
	log := []codec.Entry{{Index: 1, Term: 1, Kind: codec.KindCommand, Data: open}, {Index: 2, Term: 1, Kind: codec.KindCommand, Data: write}}
	require.NoError(t, s.Apply(time.Unix(0, 0), log, nil))
	rows, err := memory.Snapshot()
	require.NoError(t, err)
	var vectors []golden.Vector
	rows.Scan("\x00", "\xff", false, func(key string, value []byte) bool {
		vectors = append(vectors, golden.Of(fmt.Sprintf("row %q", key), "", value))
		return true
	})
	var pages [][]byte
	origin := &Origin{At: s.At(), Entries: log}
	require.NoError(t, eachPage(rows, origin, func(_ string, page []byte) error {
		pages = append(pages, bytes.Clone(page))
		return nil
	}))
	require.Len(t, pages, 2)
	var backup bytes.Buffer
	require.NoError(t, Export(&backup, []byte("about"), rows, origin))
	file := golden.Check(t, "state.txt", "A state after two entries: all rows, the second page of its checkpoint, and its backup.",
		append(vectors, golden.Of("page", "", pages[1]), golden.Of("backup", "", backup.Bytes())))

	stored := NewMemory()
	for name, value := range file {
		var key string
		if n, _ := fmt.Sscanf(name, "row %q", &key); n == 1 {
			require.NoError(t, stored.Commit([]Write{{OpSet, []byte(key), value}}))
		}
	}
	again, err := Open(stored)
	require.NoError(t, err)
	require.Equal(t, s.At(), again.At())
	require.Equal(t, s.sessions, again.sessions)
	var imported [][]byte
	require.NoError(t, Import(strings.NewReader(string(file["backup"])), func(about []byte) error {
		require.Equal(t, "about", string(about))
		return nil
	}, func(page []byte) error { imported = append(imported, page); return nil }))
	require.Equal(t, pages, imported)
	require.Equal(t, pages[1], file["page"])
}
