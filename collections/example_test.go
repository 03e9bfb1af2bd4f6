package collections_test

import (
	"context"
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

func ExampleMap() {
	bank := machine.New("bank")
	accounts := collections.NewMap[string, int](bank, "accounts")
	group := machinetest.New(bank) // or a *logmesh.Group

	err := group.Update(context.Background(), func(tx *machine.Tx) error {
		accounts.Set(tx, "bob", 7)
		accounts.Set(tx, "ada", 5)
		accounts.SetFor(tx, "guest", 1, time.Hour) // the group deletes this row after an hour
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	err = group.View(context.Background(), func(v machine.View) error {
		for name, balance := range accounts.All(v) {
			fmt.Println(name, balance)
		}
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// ada 5
	// bob 7
	// guest 1
}

// A later version of a program removes a field that its type no longer has.
func ExampleMap_Trim() {
	type Old struct{ Name, Fax string }
	type New struct{ Name string }
	v1, v2 := machine.New("app"), machine.New("app")
	oldUsers := collections.NewMap[int, Old](v1, "users")
	users := collections.NewMap[int, New](v2, "users")
	group := machinetest.New(v2)
	commit(group, func(tx *machine.Tx) { oldUsers.Set(tx, 1, Old{"Ada", "555-0100"}) })

	if err := users.Trim(context.Background(), group, "Fax"); err != nil {
		log.Fatal(err)
	}
	show(group, func(v machine.View) { fmt.Println(oldUsers.Get(v, 1)) })
	// Output: {Ada } true
}

func ExampleIndex() {
	type User struct{ City string }
	app := machine.New("app")
	users := collections.NewMap[string, User](app, "users")
	byCity := collections.NewIndex(users, "city", func(_ string, u User) string { return u.City })
	group := machinetest.New(app)

	commit(group, func(tx *machine.Tx) {
		users.Set(tx, "ada", User{"London"})
		users.Set(tx, "grace", User{"New York"})
		users.Set(tx, "alan", User{"London"})
	})
	show(group, func(v machine.View) {
		for name := range byCity.Get(v, "London") {
			fmt.Println(name)
		}
	})
	// Output:
	// ada
	// alan
}

// The last argument of a constructor makes a separate set for each room.
func ExampleSet() {
	chat := machine.New("chat")
	visitors := func(room string) *collections.Set[string] { return collections.NewSet[string](chat, "visitors", room) }
	group := machinetest.New(chat)

	commit(group, func(tx *machine.Tx) {
		visitors("lobby").Add(tx, "bob")
		visitors("lobby").Add(tx, "ada")
		visitors("garden").Add(tx, "eve")
	})
	show(group, func(v machine.View) {
		fmt.Println(slices.Collect(visitors("lobby").All(v)), visitors("garden").Has(v, "ada"))
	})
	// Output: [ada bob] false
}

func ExampleCell() {
	site := machine.New("site")
	visits := collections.NewCell[int](site, "visits")
	group := machinetest.New(site)

	for range 2 {
		commit(group, func(tx *machine.Tx) {
			n, _ := visits.Get(tx)
			visits.Set(tx, n+1)
		})
	}
	show(group, func(v machine.View) { fmt.Println(visits.Get(v)) })
	// Output: 2 true
}

func ExampleOnce() {
	race := machine.New("race")
	winner := collections.NewOnce[string](race, "winner")
	group := machinetest.New(race)

	commit(group, func(tx *machine.Tx) { winner.Set(tx, "ada") })
	commit(group, func(tx *machine.Tx) { winner.Set(tx, "bob") })
	show(group, func(v machine.View) { fmt.Println(winner.Get(v)) })
	// Output: ada true
}

// A list keeps the last two events.
func ExampleList() {
	app := machine.New("app")
	events := collections.NewList[string](app, "events")
	group := machinetest.New(app)

	for _, event := range []string{"ordered", "paid", "shipped"} {
		commit(group, func(tx *machine.Tx) {
			if events.Append(tx, event); events.Len(tx) > 2 {
				events.Pop(tx)
			}
		})
	}
	show(group, func(v machine.View) {
		for i, event := range events.From(v, 0) {
			fmt.Println(i, event)
		}
	})
	// Output:
	// 0 paid
	// 1 shipped
}

// A queue keeps the two cheapest offers.
func ExamplePriorityQueue() {
	market := machine.New("market")
	offers := collections.NewPriorityQueue[string, int](market, "offers")
	group := machinetest.New(market)

	commit(group, func(tx *machine.Tx) {
		offers.Set(tx, "ada", 30)
		offers.Set(tx, "bob", 10)
		offers.Set(tx, "eve", 20)
		offers.Truncate(tx, 2)
	})
	show(group, func(v machine.View) {
		for seller, price := range offers.All(v) {
			fmt.Println(seller, price)
		}
	})
	// Output:
	// bob 10
	// eve 20
}

// A worker writes its result and completes its job in one transaction.
func ExampleQueue() {
	app := machine.New("app")
	texts := collections.NewQueue[string](app, "texts")
	lengths := collections.NewMap[string, int](app, "lengths")
	group := machinetest.New(app)
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	commit(group, func(tx *machine.Tx) { texts.Add(tx, "hello") })
	_ = texts.Work(ctx, group, func(ctx context.Context, j collections.Job[string]) error {
		defer stop() // a real worker goes on
		return group.Update(ctx, func(tx *machine.Tx) error {
			lengths.Set(tx, j.Value, len(j.Value))
			return texts.Done(tx, j)
		})
	})
	show(group, func(v machine.View) { fmt.Println(lengths.Get(v, "hello")) })
	// Output: 5 true
}

// Check refuses the token of a former holder.
func ExampleLock() {
	ops := machine.New("ops")
	leader := collections.NewLock(ops, "leader")
	group := machinetest.New(ops)

	var former uint64
	err := leader.Do(context.Background(), group, "node1", func(_ context.Context, token uint64) error {
		former = token
		show(group, func(v machine.View) { fmt.Println(leader.Holder(v)) })
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(group.Update(context.Background(), func(tx *machine.Tx) error { return leader.Check(tx, former) }))
	// Output:
	// node1 true
	// no longer held
}

// show runs a read that must not fail.
func show(group machine.Host, f func(v machine.View)) {
	if err := group.View(context.Background(), func(v machine.View) error { f(v); return nil }); err != nil {
		log.Fatal(err)
	}
}
