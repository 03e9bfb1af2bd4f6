package mesh

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// A buffer behaves like a list of frames, also when frames arrive in parts.
func TestBuffer(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var (
			b     buffer
			model [][]byte // from first on
			first uint64

			reading       *chunk
			slow, content []byte
		)
		check := func() {
			size := 0
			for _, f := range model {
				size += len(f)
			}
			require.Equal(t, first, b.first)
			require.Equal(t, first+uint64(len(model)), b.last())
			require.Equal(t, size, b.size)
		}
		frame := func() []byte {
			body := bytes.Repeat([]byte{7}, rapid.SampledFrom([]int{0, 1, 50, 1000, 5000, 70_000}).Draw(t, "size"))
			return appendFrame(nil, frameItem, uint64(len(model)), body)
		}
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				f := frame()
				parsed, _, err := parseFrame(f)
				require.NoError(t, err)
				b.add(parsed.kind, parsed.n, parsed.body)
				model = append(model, f)
			},
			"drop": func(t *rapid.T) {
				if len(model) == 0 {
					t.Skip("it is empty")
				}
				b.drop()
				model = model[1:]
				first++
			},
			"read": func(t *rapid.T) {
				at := rapid.Uint64Range(0, uint64(len(model))).Draw(t, "at")
				most := rapid.Uint64Range(0, 20).Draw(t, "most")
				data, n, from := b.read(first+at, most)
				if reading == nil { // this reader takes its time
					reading, content = from, bytes.Clone(data)
					slow = data
				} else {
					b.release(from)
				}
				require.LessOrEqual(t, n, most)
				require.Equal(t, n == 0, most == 0 || at == uint64(len(model)))
				require.True(t, bytes.Equal(bytes.Join(model[at:at+n], nil), data))
			},
			"release": func(t *rapid.T) {
				if reading == nil {
					t.Skip("nobody reads")
				}
				require.True(t, bytes.Equal(content, slow), "the frames have changed")
				b.release(reading)
				reading = nil
			},
			"": func(*rapid.T) { check() },
		})
	})
}

// A link finds all frames of a connection, however the data are split.
func TestLinkReadsParts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := &link{readers: map[*reader]bool{}, room: 1 << 30}
		l.changed.L = &l.mu
		r := &reader{consumer: &consumer{wake: make(chan struct{}, 1), again: make(chan struct{}, 1)}, link: l}
		l.readers[r] = true
		sent := appendFrame(nil, frameStart, 5, []byte("epoch"))
		for i := range rapid.Uint64Range(0, 30).Draw(t, "items") {
			size := rapid.SampledFrom([]int{0, 1, 100, 3000, 200_000}).Draw(t, "size")
			sent = appendFrame(sent, frameItem, 5+2*i, bytes.Repeat([]byte{byte(i)}, size))
		}
		var got []byte
		rest, want := sent, minRead
		for len(rest) > 0 {
			data := l.buf.grow(want).data
			n := copy(data[len(data):cap(data)], rest[:min(len(rest), rapid.IntRange(1, 10_000).Draw(t, "read"))])
			rest = rest[n:]
			want, _ = l.add(n)
			require.Positive(t, want)
			if rapid.Bool().Draw(t, "take") {
				got = append(got, l.take(r)...)
			}
		}
		for frames := l.take(r); len(frames) > 0; frames = l.take(r) {
			got = append(got, frames...)
		}
		require.True(t, bytes.Equal(sent, got))
	})
}
