package logmesh_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
)

var (
	shop   = machine.New("shop")
	stock  = collections.NewMap[string, int](shop, "stock")
	orders = collections.NewList[string](shop, "orders")

	errSoldOut = errors.New("sold out")
	buy        = machine.Define(shop, "buy", func(tx *machine.Tx, what string) (left int, err error) {
		left, _ = stock.Get(tx, what)
		if left == 0 {
			return 0, errSoldOut
		}
		stock.Set(tx, what, left-1)
		orders.Append(tx, what)
		return left - 1, nil
	})
)

// A group of three nodes in one process.
func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	key := logmesh.NewKey()
	quiet := slog.New(slog.DiscardHandler)

	var peers []string
	var last *logmesh.Group
	for i := range 3 {
		n, err := logmesh.Open(ctx, logmesh.Config{Peers: peers, Logger: quiet})
		if err != nil {
			log.Fatal(err)
		}
		defer n.Close()
		peers = append(peers, n.Addrs()...)
		last, err = n.Join(ctx, logmesh.GroupConfig{Key: key, Found: i == 0}, shop)
		if err != nil {
			log.Fatal(err)
		}
	}
	if _, err := last.Wait(ctx, logmesh.Members(3)); err != nil {
		log.Fatal(err)
	}

	// Any member takes transactions, and all members have their results.
	err := last.Update(ctx, func(tx *machine.Tx) error {
		stock.Set(tx, "apples", 1)
		return nil
	})
	fmt.Println(err)
	fmt.Println(buy.Call(ctx, last, "apples"))
	_, err = buy.Call(ctx, last, "apples")
	fmt.Println(err, errors.Is(err, errSoldOut))
	err = last.View(ctx, func(v machine.View) error {
		fmt.Println(orders.Len(v), "order")
		return nil
	})
	fmt.Println(err)
	// Output:
	// <nil>
	// 0 <nil>
	// sold out true
	// 1 order
	// <nil>
}

// A node with a directory has its rows again after a restart.
func ExampleOpen() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "node")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	key := logmesh.NewKey() // a program stores it: the directory does not

	for range 2 {
		node, err := logmesh.Open(ctx, logmesh.Config{Data: dir, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			log.Fatal(err)
		}
		group, err := node.Join(ctx, logmesh.GroupConfig{Key: key, Found: true}, shop)
		if err != nil {
			log.Fatal(err)
		}
		var n int
		err = group.Update(ctx, func(tx *machine.Tx) error {
			orders.Append(tx, "tea")
			n = orders.Len(tx)
			return nil
		})
		fmt.Println(n, errors.Join(err, node.Close()))
	}
	// Output:
	// 1 <nil>
	// 2 <nil>
}

// A second node joins with one text, which has the addresses and the key.
func ExampleNode_Join() {
	ctx := context.Background()
	quiet := slog.New(slog.DiscardHandler)
	first, err := logmesh.Open(ctx, logmesh.Config{Logger: quiet})
	if err != nil {
		log.Fatal(err)
	}
	defer first.Close()
	key := logmesh.NewKey()
	founded, err := first.Join(ctx, logmesh.GroupConfig{Key: key, Found: true}, shop)
	if err != nil {
		log.Fatal(err)
	}
	ticket := logmesh.TicketTo(founded.Status())
	ticket.Key = key // the ticket is a secret now

	second, err := logmesh.Open(ctx, logmesh.Config{Peers: []string{ticket.String()}, Logger: quiet})
	if err != nil {
		log.Fatal(err)
	}
	defer second.Close()
	joined, err := second.Join(ctx, logmesh.GroupConfig{Role: logmesh.RoleObserver}, shop)
	if err != nil {
		log.Fatal(err)
	}
	status, err := joined.Wait(ctx, logmesh.Online)
	fmt.Println(status.Role, err)
	// Output: observer <nil>
}
