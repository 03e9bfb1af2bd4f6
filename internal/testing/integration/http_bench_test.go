package integration_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/ops/metrics"
)

// BenchmarkHTTP measures requests for values of 128 bytes to the leader of three voters, over kept connections. The
// reference for local reads is a handler that only sends the value. The reference for writes is the library. Nodes and
// clients share one process. Run it with -benchtime 1x.
func BenchmarkHTTP(b *testing.B) {
	c := benchCluster(b)
	g, value := c.group[c.leader()], strings.Repeat("v", 128)
	c.put(c.leader(), "k", value)
	node := api.Of(g)
	node.Observe = metrics.NewHTTP().Answered
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(b, err)
	server := api.NewServer(node, l.Addr().String())
	go server.Serve(l)              //nolint:errcheck // it ends with the benchmark
	defer server.Close(b.Context()) //nolint:errcheck // all clients have ended
	bare := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, value) }))
	defer bare.Close()

	for _, read := range [][2]string{{"kv", "/v1/kv/k?read=local"}, {"table", "/v1/table?machine=logmesh&table=kv&key=k&read=local"}} {
		b.Run("read="+read[0], func(b *testing.B) {
			get := func(to net.Listener) func(int) func() error {
				return func(int) func() error { return requester(b, to, "GET "+read[1], "") }
			}
			compareRates(b, 16, get(l), get(bare.Listener))
		})
	}
	for _, writers := range []int{1, 16, 256} {
		b.Run(fmt.Sprint("writers=", writers), func(b *testing.B) {
			defer threeProcesses()()
			compareRates(b, writers, func(i int) func() error {
				return requester(b, l, fmt.Sprint("PUT /v1/kv/writer", i), value)
			}, func(i int) func() error {
				key, data := fmt.Sprint("writer", i), []byte(value)
				return func() error { _, err := kv.Put(b.Context(), g, key, data); return err }
			})
		})
	}
}

// requester returns a function that repeats a request on one connection. It takes less processor time than an http.Client.
func requester(b *testing.B, to net.Listener, line, body string) func() error {
	conn, err := net.Dial("tcp", to.Addr().String())
	require.NoError(b, err)
	b.Cleanup(func() { _ = conn.Close() })
	in, request := bufio.NewReader(conn), fmt.Appendf(nil, "%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", line, len(body), body)
	return func() error {
		if _, err := conn.Write(request); err != nil {
			return err
		}
		answer, err := http.ReadResponse(in, nil)
		if err != nil {
			return err
		}
		if answer.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", line, answer.Status)
		}
		return answer.Body.Close() // it reads the rest
	}
}

// compareRates runs clients of two kinds in turn. It reports the medians of the first kind's rate, and of its ratio to the reference.
func compareRates(b *testing.B, clients int, measured, reference func(client int) func() error) {
	const rounds, each = 5, 500 * time.Millisecond
	rateOf := func(kind func(int) func() error) func() float64 {
		steps := make([]func() error, clients)
		for i := range steps {
			steps[i] = kind(i)
		}
		return func() float64 {
			var all sync.WaitGroup
			var done atomic.Int64
			began := time.Now()
			for _, step := range steps {
				all.Go(func() {
					for ; time.Since(began) < each && assert.NoError(b, step()); done.Add(1) {
					}
				})
			}
			all.Wait()
			return float64(done.Load()) / time.Since(began).Seconds()
		}
	}
	var rates, ratios []float64
	for ours, theirs := rateOf(measured), rateOf(reference); len(rates) < rounds; {
		rate := ours()
		rates, ratios = append(rates, rate), append(ratios, rate/theirs())
	}
	slices.Sort(rates)
	slices.Sort(ratios)
	b.ReportMetric(rates[rounds/2], "requests/s")
	b.ReportMetric(ratios[rounds/2], "ratio")
	b.ReportMetric(0, "ns/op")
}
