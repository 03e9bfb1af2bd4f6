package mesh_test

import (
	"context"
	"fmt"
	"log"
	"strings"
	"time"

	"github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/mesh/meshtest"
)

func ExampleFunction() {
	var network meshtest.Network // a *logmesh.Node or a *logmesh.Group is a Host, too
	server, caller := network.Node(mesh.Peer{ID: "server"}), network.Node(mesh.Peer{ID: "caller"})
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	shout := mesh.Function[string, string]{Name: "shout"}
	go func() {
		_ = shout.Serve(ctx, server, func(_ context.Context, text string) (string, error) { return strings.ToUpper(text), nil })
	}()
	fmt.Println(shout.Call(ctx, caller, "hello"))
	// Output: HELLO <nil>
}

// A producer sends a price again and again, because a stream stores nothing for consumers that come later.
func ExampleStream() {
	var network meshtest.Network
	source, screen := network.Node(mesh.Peer{ID: "source"}), network.Node(mesh.Peer{ID: "screen"})
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	prices := mesh.Stream[int]{Name: "prices"}
	p, err := prices.Produce(source)
	if err != nil {
		log.Fatal(err)
	}
	defer p.Close()
	go func() {
		for range time.Tick(10 * time.Millisecond) {
			if p.Send(250) != nil {
				return // the producer is closed
			}
		}
	}()
	for item := range prices.Consume(ctx, screen) {
		fmt.Println(string(item.From.ID), item.Value)
		break
	}
	// Output: source 250
}
