// Shop is a service that takes orders on any node and ships each once. docs/library.md explains it.
package main

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/admin"
)

var (
	data    = flag.String("data", "node1", "directory of this node")
	keyFile = flag.String("key", "group.key", "file that logmesh key new has made")
	found   = flag.Bool("found", false, "found the group")
	join    = flag.String("join", "", "ticket of the group")
	listen  = flag.String("listen", "", "multiaddrs for other nodes (default: free ports of 127.0.0.1)")
	address = flag.String("http", "127.0.0.1:8001", "address for HTTP clients")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	text, err := os.ReadFile(*keyFile)
	if err != nil {
		return err
	}
	key, err := base64.StdEncoding.DecodeString(string(text))
	if err != nil {
		return fmt.Errorf("%s is no group key: %w", *keyFile, err)
	}
	listener, err := net.Listen("tcp", *address)
	if err != nil {
		return err
	}
	node, err := logmesh.Open(ctx, logmesh.Config{Data: *data, Listen: strings.Fields(*listen), Peers: strings.Fields(*join)})
	if err != nil {
		return err
	}
	defer node.Close()
	group, err := node.Join(ctx, logmesh.GroupConfig{Key: key, Found: *found}, shop)
	if err != nil {
		return err
	}

	server := &http.Server{Handler: routes(group)}
	ended := make(chan error, 3)
	go func() { ended <- server.Serve(listener) }()
	go func() { ended <- ship(ctx, group) }()
	go func() { ended <- follow(ctx, group, func(id int, o Order) { fmt.Printf("order %d: %+v\n", id, o) }) }()
	go func() {
		if _, err := group.Wait(ctx, logmesh.Online); err == nil {
			fmt.Println("online")
		}
	}()

	if err = <-ended; ctx.Err() != nil {
		err = nil // a signal has come
	}
	return errors.Join(cmp.Or(group.Err(), err), node.Close(), server.Close())
}

func routes(group *logmesh.Group) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", admin.New(group.Node(), group, admin.Options{Token: os.Getenv("SHOP_TOKEN")}))
	mux.HandleFunc("GET /orders/{customer}", func(w http.ResponseWriter, r *http.Request) {
		list, err := ordersOf(r.Context(), group, r.PathValue("customer"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		_ = json.NewEncoder(w).Encode(list) // it fails if the client has left
	})
	return mux
}
