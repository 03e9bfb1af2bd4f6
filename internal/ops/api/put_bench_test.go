package api

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// forgetful is a Store whose writes cost nothing.
type forgetful struct{ Store }

func (forgetful) Put(context.Context, string, []byte) (Written, error) { return Written{Index: 1}, nil }

// BenchmarkPut measures the HTTP exchange of a PUT alone, with its client.
func BenchmarkPut(b *testing.B) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(b, err)
	s := NewServer(Node{Store: forgetful{}}, l.Addr().String())
	go s.Serve(l)              //nolint:errcheck // it ends with the benchmark
	defer s.Close(b.Context()) //nolint:errcheck // the client has ended
	conn, err := net.Dial("tcp", l.Addr().String())
	require.NoError(b, err)
	defer conn.Close()
	in := bufio.NewReader(conn)
	request := fmt.Appendf(nil, "PUT /v1/kv/key HTTP/1.1\r\nHost: localhost\r\nContent-Length: 128\r\n\r\n%s", strings.Repeat("v", 128))
	b.ReportAllocs()
	for b.Loop() {
		_, _ = conn.Write(request) // the read fails too
		answer, err := http.ReadResponse(in, nil)
		if err != nil || answer.StatusCode != http.StatusOK || answer.Body.Close() != nil {
			b.Fatal(answer, err)
		}
	}
}
