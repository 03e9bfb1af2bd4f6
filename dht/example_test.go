package dht_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/dht"
	"github.com/logmesh/logmesh/internal/testing/dhttest"
)

// Two nodes know the group key and one node of a DHT, but not each other.
func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	server, err := dhttest.Listen(dhttest.Loopback, nil) // any node of a Kademlia DHT will do
	if err != nil {
		log.Fatal(err)
	}
	defer server.Stop()

	client, err := dht.New(dht.Config{Entries: []string{server.Addr()}})
	if err != nil {
		log.Fatal(err)
	}
	key := logmesh.NewKey()
	var last *logmesh.Group
	for i := range 2 {
		node, err := logmesh.Open(ctx, logmesh.Config{DHT: client, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			log.Fatal(err)
		}
		defer node.Close()
		if last, err = node.Join(ctx, logmesh.GroupConfig{Key: key, Found: i == 0}); err != nil {
			log.Fatal(err)
		}
	}
	status, err := last.Wait(ctx, logmesh.Members(2))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(len(status.Members), "members")
	// Output: 2 members
}
