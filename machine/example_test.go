package machine_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// A procedure sells each seat once.
func ExampleDefine() {
	theatre := machine.New("theatre")
	seats := collections.NewMap[int, string](theatre, "seats")
	errFull := errors.New("the theatre is full")
	sell := machine.Define(theatre, "sell", func(tx *machine.Tx, name string) (seat int, err error) {
		for seat := 1; seat <= 2; seat++ {
			if _, sold := seats.Get(tx, seat); !sold {
				seats.Set(tx, seat, name)
				return seat, nil
			}
		}
		return 0, errFull
	})
	group := machinetest.New(theatre) // or a *logmesh.Group

	for _, name := range []string{"ada", "bob", "eve"} {
		seat, err := sell.Call(context.Background(), group, name)
		fmt.Println(name, seat, errors.Is(err, errFull))
	}
	// Output:
	// ada 1 false
	// bob 2 false
	// eve 0 true
}

// An Update whose function returns an error writes nothing.
func ExampleHost_update() {
	bank := machine.New("bank")
	accounts := collections.NewMap[string, int](bank, "accounts")
	group := machinetest.New(bank)
	ctx := context.Background()

	fmt.Println(group.Update(ctx, func(tx *machine.Tx) error {
		accounts.Set(tx, "bob", 7)
		if balance, _ := accounts.Get(tx, "ada"); balance < 7 {
			return errors.New("ada cannot pay")
		}
		return nil
	}))
	err := group.View(ctx, func(v machine.View) error {
		fmt.Println(accounts.Get(v, "bob"))
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// ada cannot pay
	// 0 false
}

// A Watch runs until its function returns an error.
func ExampleHost_watch() {
	app := machine.New("app")
	events := collections.NewList[string](app, "events")
	group := machinetest.New(app)
	ctx := context.Background()

	go func() {
		for _, event := range []string{"ordered", "paid", "shipped"} {
			if err := group.Update(ctx, func(tx *machine.Tx) error { events.Append(tx, event); return nil }); err != nil {
				log.Fatal(err)
			}
		}
	}()
	next := 0
	err := group.Watch(ctx, func(v machine.View) error {
		for i, event := range events.From(v, next) {
			fmt.Println(event)
			next = i + 1
		}
		if next == 3 {
			return errors.New("enough")
		}
		return nil
	})
	fmt.Println(err)
	// Output:
	// ordered
	// paid
	// shipped
	// enough
}

// A View waits until a row exists.
func ExampleNotYet() {
	app := machine.New("app")
	answer := collections.NewOnce[int](app, "answer")
	group := machinetest.New(app)
	ctx := context.Background()

	go func() {
		if err := group.Update(ctx, func(tx *machine.Tx) error { answer.Set(tx, 42); return nil }); err != nil {
			log.Fatal(err)
		}
	}()
	var n int
	err := group.View(ctx, func(v machine.View) error {
		var ok bool
		if n, ok = answer.Get(v); !ok {
			return machine.NotYet
		}
		return nil
	})
	fmt.Println(n, err)
	// Output: 42 <nil>
}
