// Command streams compares the streams of logmesh with NATS core: one producer sends items of 1 KiB to
// consumers, over TCP on loopback.
//
//	go -C bench/peers run ./streams --consumers 10 --runs 5
//
// All nodes, and the NATS server with its clients, are in this process. The rate is that of the items that reach
// the consumers, in sum. The producer waits while the consumers are more than 4096 items behind on average, so that
// neither side loses items. logmesh encrypts its connections. So NATS runs twice: with TLS and without.
package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"math/big"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/bench/stage"
	"github.com/logmesh/logmesh/mesh"
)

const (
	size  = 1024
	ahead = 4096 // items that the consumers may be behind, on average
	batch = 256
)

func main() {
	consumers := flag.Int("consumers", 10, "number of consumers")
	runs := flag.Int("runs", 5, "number of runs; the output has the medians")
	last := flag.Duration("time", 3*time.Second, "length of each measurement")
	flag.Parse()
	rates := map[string][]float64{}
	names := []string{"logmesh", "NATS with TLS", "NATS without encryption"}
	for range *runs {
		for i, run := range []func(int, time.Duration) (float64, error){ours, withTLS, withoutTLS} {
			rate, err := run(*consumers, *last)
			if err != nil {
				fmt.Fprintf(os.Stderr, "streams: %s: %v\n", names[i], err)
				os.Exit(1)
			}
			rates[names[i]] = append(rates[names[i]], rate)
		}
	}
	for _, name := range names {
		var ratios []float64
		for i, rate := range rates[name] {
			ratios = append(ratios, rates["logmesh"][i]/rate)
		}
		fmt.Printf("%-24s %9.0f items/s   logmesh is %.2f times as fast\n", name, stage.Median(rates[name]), stage.Median(ratios))
	}
}

// measure sends items for some time, and returns how many arrived per second. received returns the number of
// items that all consumers have received.
func measure(consumers int, last time.Duration, received func() int64, send func([]byte) error) (float64, error) {
	tick := time.NewTicker(50 * time.Microsecond)
	defer tick.Stop()
	item := make([]byte, size)
	before, began := received(), time.Now()
	for sent := int64(0); time.Since(began) < last; sent += batch {
		for received()-before < (sent-ahead)*int64(consumers) && time.Since(began) < last {
			<-tick.C
		}
		for range batch {
			if err := send(item); err != nil {
				return 0, err
			}
		}
	}
	return float64(received()-before) / time.Since(began).Seconds(), nil
}

func ours(consumers int, last time.Duration) (float64, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	items := mesh.Stream[[]byte]{Name: "items", Buffer: 2 * ahead}
	first, err := logmesh.Open(ctx, logmesh.Config{})
	if err != nil {
		return 0, err
	}
	defer first.Close() //nolint:errcheck // the measurement is over
	p, err := items.Produce(first)
	if err != nil {
		return 0, err
	}
	var received atomic.Int64
	var nodes []*logmesh.Node
	defer func() {
		for _, n := range nodes {
			_ = n.Close() // as above
		}
	}()
	for range consumers {
		n, err := logmesh.Open(ctx, logmesh.Config{Peers: first.Addrs()})
		if err != nil {
			return 0, err
		}
		nodes = append(nodes, n)
		go func() {
			for range items.Consume(ctx, n) {
				received.Add(1)
			}
		}()
	}
	if _, err := p.Consumers(ctx, consumers); err != nil {
		return 0, err
	}
	return measure(consumers, last, received.Load, p.Send)
}

func withoutTLS(consumers int, last time.Duration) (float64, error) {
	return theirs(consumers, last, nil)
}

func withTLS(consumers int, last time.Duration) (float64, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return 0, err
	}
	about := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	cert, err := x509.CreateCertificate(rand.Reader, about, about, key.Public(), key)
	if err != nil {
		return 0, err
	}
	return theirs(consumers, last, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}}, MinVersion: tls.VersionTLS13})
}

func theirs(consumers int, last time.Duration, secure *tls.Config) (float64, error) {
	s, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: -1, NoLog: true, NoSigs: true, TLSConfig: secure, TLSTimeout: 5})
	if err != nil {
		return 0, err
	}
	go s.Start()
	defer s.Shutdown()
	if !s.ReadyForConnections(10 * time.Second) {
		return 0, errors.New("the server does not start")
	}
	var opts []nats.Option
	if secure != nil {
		opts = append(opts, nats.Secure(&tls.Config{InsecureSkipVerify: true})) //nolint:gosec // it is this process's own certificate
	}
	var received atomic.Int64
	var conns []*nats.Conn
	defer func() {
		for _, c := range conns {
			c.Close()
		}
	}()
	for range consumers {
		c, err := nats.Connect(s.ClientURL(), opts...)
		if err != nil {
			return 0, err
		}
		conns = append(conns, c)
		if _, err := c.Subscribe("items", func(*nats.Msg) { received.Add(1) }); err != nil {
			return 0, err
		}
		if err := c.Flush(); err != nil {
			return 0, err
		}
	}
	p, err := nats.Connect(s.ClientURL(), opts...)
	if err != nil {
		return 0, err
	}
	defer p.Close()
	return measure(consumers, last, received.Load, func(b []byte) error { return p.Publish("items", b) })
}
