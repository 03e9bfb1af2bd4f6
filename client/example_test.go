package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http/httptest"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/machine/machinetest"
)

func Example() {
	node := startNode()
	defer node.Close()
	ctx := context.Background()

	c, err := client.New(client.Config{Addrs: []string{node.URL}}) // with several addresses, it fails over
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := c.Put(ctx, "greeting", []byte("hello")); err != nil {
		log.Fatal(err)
	}
	value, ok, err := c.Get(ctx, "greeting")
	fmt.Println(string(value), ok, err)

	err = c.Commit(ctx, client.IfAbsent("greeting"), client.Set("greeting", []byte("hi")))
	fmt.Println(errors.Is(err, client.ErrCondition))
	// Output:
	// hello true <nil>
	// true
}

// A watch begins with the rows that the table has.
func ExampleTable_Watch() {
	node := startNode()
	defer node.Close()
	ctx := context.Background()

	c, err := client.New(client.Config{Addrs: []string{node.URL}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := c.Put(ctx, "greeting", []byte("hello")); err != nil {
		log.Fatal(err)
	}
	rows := map[string][]byte{}
	for change, err := range client.KV().Watch(ctx, c) {
		if err != nil {
			log.Fatal(err)
		}
		if change.Apply(rows); change.Kind == client.Ready {
			break // or go on, to keep the copy up to date
		}
	}
	fmt.Printf("%s\n", rows)
	// Output: map[greeting:hello]
}

// startNode stands for a node of `logmesh run`, or for your program with package admin.
func startNode() *httptest.Server {
	return httptest.NewServer(api.NewServer(api.Node{Tables: machinetest.New(), Status: func() logmesh.Status {
		return logmesh.Status{Phase: logmesh.PhaseOnline, Leader: "a"}
	}}, ""))
}
