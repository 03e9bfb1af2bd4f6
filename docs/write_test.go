//go:build unix

package docs_test

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/testing/built"
)

// TestWireWrite writes to a group as wire.md says in "A write", with the requests of the state's FORMAT.md.
func TestWireWrite(t *testing.T) {
	t.Parallel()
	s := newSession(t, built.Program(t), false)
	run := func(terminal, command, want string) {
		s.play([]fence{{language: "sh", terminal: terminal, text: command + "\n"}, {language: "text", text: want}})
	}
	file := func(name string) string {
		data, err := os.ReadFile(filepath.Join(s.dir, "node1", name))
		require.NoError(t, err)
		return strings.TrimSpace(string(data))
	}
	run("1", "logmesh run --data node1 --found", "online, and leads")
	o := connect(t, regexp.MustCompile(`/ip4/127.0.0.1/tcp/\d+/p2p/\w+`).FindString(file("node.json")))
	key, err := base64.StdEncoding.DecodeString(file("group.key"))
	require.NoError(t, err)
	o.bond(key)

	own := random(8)
	own = append(own, blake(append(slices.Clone(own), o.host.ID().String()...))[:8]...)
	foreign := random(16)
	o.propose(0, 0, 0, foreign)
	o.propose(0, 0, 0, own)
	const blockBytes = 262_144 // a value of this size completes its block
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "filler"), make([]byte, blockBytes), 0o600))
	run("", "logmesh kv put filler --file filler && echo done", "done")
	sessionOf := func(nonce []byte) uint64 {
		index, _ := o.await(s, func(envelope []any) bool { return bytes.Equal(envelope[3].([]byte), nonce) })
		return index
	}
	session, notOurs := sessionOf(own), sessionOf(foreign)

	put := func(key string, value []byte) []byte {
		return appendCBOR(counted("logmesh.put"), message{"Key": key, "Value": value})
	}
	row := func(key string) []byte {
		return counted("t" + "logmesh\x00\x01" + "kv\x00\x01" + "\x00\x00" + key + "\x00\x01")
	}
	update := func(version uint64, read, key, value string) []byte {
		const oneKey, noRanges, set, forEver = 1, 0, 1, 0
		head := binary.AppendUvarint(counted(""), version)
		return slices.Concat(head, []byte{oneKey}, row(read), []byte{noRanges, set}, row(key), counted(appendCBOR([]byte{forEver}, []byte(value))))
	}
	var version uint64
	for _, envelope := range o.commands() {
		if envelope[0] != uint64(0) {
			version++
		}
	}
	const ok, conflict = 0, 2
	requests := []struct {
		request []byte
		result  byte
		answer  []byte
	}{
		{put("call", []byte("by a procedure")), ok, appendCBOR(nil, false)},
		{update(version, "other", "update", "by an Update"), ok, nil},
		{update(version, "call", "update", "after a stale read"), conflict, nil},
		{appendCBOR(counted("logmesh.delete"), "filler"), ok, appendCBOR(nil, true)},
	}
	o.propose(notOurs, 1, 1, put("call", []byte("dropped")))
	for i, r := range requests {
		o.propose(session, uint64(i+1), 1, r.request)
	}
	o.propose(session, 1, 1, requests[0].request)
	o.propose(session, 1+1024, 1, put("call", []byte("too far ahead")))
	o.propose(session, uint64(len(requests)+1), 1, put("filler", make([]byte, blockBytes)))

	for i, r := range requests {
		_, envelope := o.await(s, func(envelope []any) bool { return envelope[0] == session && envelope[1] == uint64(i+1) })
		const stateAndTime = 16
		want := append([]byte{r.result}, counted(r.answer)...)
		require.Equal(t, want, envelope[3].([]byte)[stateAndTime:][:len(want)], "request %d", i+1)
	}
	entries := map[any]int{}
	for _, envelope := range o.commands() {
		entries[envelope[0]]++
	}
	require.Equal(t, len(requests)+1, entries[session], "entries of the session")
	require.Zero(t, entries[notOurs], "entries of a session whose nonce does not name the peer")
	run("", "logmesh kv get call", "by a procedure")
	run("", "logmesh kv get update", "by an Update")
}

// counted returns the `bytes` of the state's FORMAT.md.
func counted[T string | []byte](data T) []byte {
	return append(binary.AppendUvarint(nil, uint64(len(data))), data...)
}

// propose proposes one command, which the leader has to accept.
func (o *outsider) propose(session, seq, low uint64, payload []byte) {
	answer := o.call("Propose", message{"Commands": []any{appendCBOR(nil, []any{session, seq, low, payload})}})
	require.Equal(o.t, uint64(1), answer["Status"], answer["Reason"])
}

// await returns a command of the log, as soon as its block is complete.
func (o *outsider) await(s *session, is func(envelope []any) bool) (index uint64, envelope []any) {
	for tick := time.Tick(20 * time.Millisecond); s.ctx.Err() == nil; <-tick {
		for index, envelope := range o.commands() {
			if is(envelope) {
				return index, envelope
			}
		}
	}
	o.t.Fatal("the log does not have the command")
	return 0, nil
}
