package main

import (
	"context"
	"errors"
	"testing"

	"github.com/logmesh/logmesh/logmeshtest"
	"github.com/logmesh/logmesh/machine/machinetest"
)

func TestOrderNeedsItem(t *testing.T) {
	_, err := place.Call(t.Context(), machinetest.New(shop), Order{Customer: "ada"})
	if !errors.Is(err, errNoItem) {
		t.Fatal(err)
	}
}

func TestOtherNodeShips(t *testing.T) {
	g := logmeshtest.New(t, 3, shop)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	if _, err := place.Call(ctx, g.Member(2), Order{Customer: "ada", Item: "tea"}); err != nil {
		t.Fatal(err)
	}
	g.Kill(2)
	go func() { _ = ship(ctx, g.Member(1)) }()
	_ = follow(ctx, g.Member(0), func(_ int, o Order) {
		if o.Shipped {
			stop()
		}
	})
	list, err := ordersOf(t.Context(), g.Member(1), "ada")
	if err != nil || len(list) != 1 || !list[0].Shipped {
		t.Fatal(list, err)
	}
}
