//go:build unix

package docs_test

import (
	"bytes"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/chacha20poly1305"
)

// message has the fields of a message by their names in FORMATS.md.
type message map[string]any

// outsider is a peer that is written from wire.md and FORMATS.md alone. It takes the types
// of frames and the keys of fields from their tables.
type outsider struct {
	t          *testing.T
	forms      forms
	host       host.Host
	node       peer.ID
	group, log []byte
}

// connect connects to a node of the default network and group.
func connect(t *testing.T, addr string) *outsider {
	h, err := libp2p.New(libp2p.NoListenAddrs, libp2p.DisableMetrics())
	require.NoError(t, err)
	t.Cleanup(func() { _ = h.Close() })
	node, err := peer.AddrInfoFromString(addr)
	require.NoError(t, err)
	require.NoError(t, h.Connect(t.Context(), *node))
	group := blake(slices.Concat([]byte("logmesh/1/group/"), blake([]byte("logmesh/1/network/local")), []byte("main")))
	return &outsider{t: t, forms: readForms(t), host: h, node: node.ID, group: group, log: make([]byte, 32)}
}

// bond proves the group key, and learns the log id.
func (o *outsider) bond(key []byte) {
	s, nonce := o.stream("/logmesh/2/bond"), random(32)
	defer func() { _ = s.Close() }()
	o.send(s, "Hello", message{"Group": o.group, "Nonce": nonce})
	theirs := o.receive(s, "Hello")["Nonce"].([]byte)
	begin := func(label string, kind byte) []byte {
		return withLengths([]byte(label), []byte{kind}, []byte(o.host.ID().String()), []byte(o.node.String()), nonce, theirs, o.group)
	}
	derive := func(info string) []byte {
		derived, err := hkdf.Key(sha256.New, key, nil, info, 32)
		require.NoError(o.t, err)
		return derived
	}
	const version = 5
	mac := hmac.New(sha256.New, derive("logmesh/1/bond"))
	_, _ = mac.Write(begin("logmesh/1/bond", 1))
	_, _ = mac.Write(withLengths(o.log, []byte("kv/1"), binary.BigEndian.AppendUint64(nil, version), nil))
	proof := o.encode("Proof", message{"MAC": mac.Sum(nil), "Log": o.log, "Machine": "kv/1", "Version": uint64(version), "Oldest": uint64(version)})

	seal, err := chacha20poly1305.NewX(derive("logmesh/2/bond"))
	require.NoError(o.t, err)
	once := random(24)
	o.write(s, "Proof", seal.Seal(once, once, proof, begin("logmesh/2/bond", o.frameType("Proof"))))
	sealed := o.read(s, "Accept")
	accept, err := seal.Open(nil, sealed[:24], sealed[24:], begin("logmesh/2/bond", o.frameType("Accept")))
	require.NoError(o.t, err)
	o.log = o.decode("Accept", accept)["Log"].([]byte)
}

// call asks one question.
func (o *outsider) call(name string, question message) (answer message) {
	s := o.open("/logmesh/1/call")
	defer func() { _ = s.Close() }()
	o.send(s, name, question)
	require.NoError(o.t, s.CloseWrite())
	return o.receive(s, "Answer")
}

// commands returns the envelopes in the node's complete blocks, by their indexes.
func (o *outsider) commands() map[uint64][]any {
	s, all := o.open("/logmesh/1/sync"), map[uint64][]any{}
	defer func() { _ = s.Close() }()
	blocks := o.receive(s, "AvailabilityReply")["Head"].([]any)[0].(uint64)
	if blocks > 0 {
		o.send(s, "Fetch", message{"Lease": uint64(1), "Tree": uint64(0), "Zstd": false, "Leaves": false, "Ranges": []any{[]any{uint64(0), blocks, true}}})
	}
	for range blocks {
		decoded, err := decodeCBOR(o.receive(s, "Blocks")["Data"].([]byte))
		require.NoError(o.t, err)
		block := decoded.(fields)
		var kinds []any
		for run := range slices.Chunk(block[3].([]any), 2) {
			kinds = append(kinds, slicesOf(run[1], int(run[0].(uint64)))...)
		}
		data := bytes.NewBuffer(block[5].([]byte))
		for i, length := range block[4].([]any) {
			if entry := data.Next(int(length.(uint64))); kinds[i] == uint64(1) {
				envelope, err := decodeCBOR(entry)
				require.NoError(o.t, err)
				all[block[1].(uint64)+uint64(i)] = envelope.([]any)
			}
		}
	}
	return all
}

func (o *outsider) stream(name protocol.ID) network.Stream {
	s, err := o.host.NewStream(o.t.Context(), o.node, name)
	require.NoError(o.t, err)
	return s
}

func (o *outsider) open(name protocol.ID) network.Stream {
	s := o.stream(name)
	o.send(s, "Open", message{"Group": o.group, "Log": o.log, "Nonce": binary.BigEndian.Uint64(random(8))})
	return s
}

func (o *outsider) send(w io.Writer, name string, m message) { o.write(w, name, o.encode(name, m)) }

func (o *outsider) receive(r io.Reader, name string) message { return o.decode(name, o.read(r, name)) }

func (o *outsider) frameType(name string) byte {
	for text, known := range o.forms.frames {
		if n, err := strconv.ParseUint(text, 0, 8); known == name && err == nil {
			return byte(n)
		}
	}
	o.t.Fatalf("FORMATS.md has no frame %s", name)
	return 0
}

func (o *outsider) write(w io.Writer, name string, body []byte) {
	_, err := w.Write(append([]byte{o.frameType(name)}, withLengths(body)...))
	require.NoError(o.t, err, name)
}

func (o *outsider) read(r io.Reader, name string) (body []byte) {
	head := make([]byte, 5)
	_, err := io.ReadFull(r, head)
	require.NoError(o.t, err, name)
	require.Equal(o.t, name, o.forms.frames[fmt.Sprintf("%#x", head[0])])
	body = make([]byte, binary.BigEndian.Uint32(head[1:]))
	_, err = io.ReadFull(r, body)
	require.NoError(o.t, err, name)
	return body
}

func (o *outsider) encode(name string, m message) []byte {
	keyed := fields{}
	for _, field := range o.forms.maps[name] {
		if v, ok := m[field.name]; ok {
			keyed[field.key] = v
		}
	}
	require.Len(o.t, keyed, len(m), "FORMATS.md lacks a field of %s", name)
	return appendCBOR(nil, keyed)
}

func (o *outsider) decode(name string, body []byte) message {
	v, err := decodeCBOR(body)
	require.NoError(o.t, err, name)
	m := message{}
	for _, field := range o.forms.maps[name] {
		m[field.name] = v.(fields)[field.key]
	}
	return m
}

// appendCBOR is the reverse of decodeCBOR. It also takes a message, as a map with texts as keys.
func appendCBOR(b []byte, v any) []byte {
	switch v := v.(type) {
	case uint64:
		return appendHead(b, 0, v)
	case []byte:
		return append(appendHead(b, 2, uint64(len(v))), v...)
	case string:
		return append(appendHead(b, 3, uint64(len(v))), v...)
	case []any:
		b = appendHead(b, 4, uint64(len(v)))
		for _, member := range v {
			b = appendCBOR(b, member)
		}
	case fields:
		b = appendHead(b, 5, uint64(len(v)))
		for _, key := range slices.Sorted(maps.Keys(v)) {
			b = appendCBOR(appendCBOR(b, key), v[key])
		}
	case message:
		b = appendHead(b, 5, uint64(len(v)))
		for _, key := range slices.Sorted(maps.Keys(v)) {
			b = appendCBOR(appendCBOR(b, key), v[key])
		}
	case bool:
		return appendHead(b, 7, map[bool]uint64{false: 20, true: 21}[v])
	}
	return b
}

func appendHead(b []byte, major byte, n uint64) []byte {
	if n < 24 {
		return append(b, major<<5|byte(n))
	}
	info, size := byte(24), 1
	for ; size < 8 && n>>(8*size) > 0; size *= 2 {
		info++
	}
	return append(append(b, major<<5|info), binary.BigEndian.AppendUint64(nil, n)[8-size:]...)
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // it never fails
	return b
}
