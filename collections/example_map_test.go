package collections_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// commit runs a transaction that must not fail.
func commit(group machine.Host, f func(tx *machine.Tx)) {
	if err := group.Update(context.Background(), func(tx *machine.Tx) error { f(tx); return nil }); err != nil {
		log.Fatal(err)
	}
}

func ExampleNewUniqueIndex() {
	type User struct{ Email string }
	app := machine.New("app")
	users := collections.NewMap[string, User](app, "users")
	collections.NewUniqueIndex(users, "email", func(_ string, u User) string { return u.Email })

	group := machinetest.New(app)
	for _, name := range []string{"ada", "eve"} {
		err := group.Update(context.Background(), func(tx *machine.Tx) error {
			users.Set(tx, name, User{Email: "ada@example.com"})
			return nil
		})
		fmt.Println(name, "is refused:", errors.Is(err, collections.ErrDuplicate))
	}
	// Output:
	// ada is refused: false
	// eve is refused: true
}

// Pages of two rows, with the highest scores first.
func ExampleIndex_Before() {
	app := machine.New("app")
	scores := collections.NewMap[string, int](app, "scores")
	byScore := collections.NewIndex(scores, "score", func(_ string, score int) int { return score })
	group := machinetest.New(app)
	commit(group, func(tx *machine.Tx) {
		for name, score := range map[string]int{"ada": 7, "bob": 7, "cy": 7, "dee": 9} {
			scores.Set(tx, name, score)
		}
	})

	var last string // a client would send these two with its next request
	var lastScore int
	for page := range 2 {
		commit(group, func(tx *machine.Tx) {
			rows, n := byScore.Backward(tx), 0
			if page > 0 {
				rows = byScore.Before(tx, lastScore, last)
			}
			for last, lastScore = range rows {
				fmt.Println(page, last, lastScore)
				if n++; n == 2 {
					break
				}
			}
		})
	}
	// Output:
	// 0 dee 9
	// 0 cy 7
	// 1 bob 7
	// 1 ada 7
}

// The orders of one customer, the newest first. The value of the index has two fields.
func ExampleIndex_Before_severalFields() {
	type Order struct {
		Customer string
		At       time.Time
	}
	app := machine.New("app")
	orders := collections.NewMap[int, Order](app, "orders")
	byCustomer := collections.NewIndex(orders, "customer", func(_ int, o Order) Order { return o })
	group := machinetest.New(app)
	commit(group, func(tx *machine.Tx) {
		for id, customer := range []string{"bob", "ada", "bob", "cy"} {
			orders.Set(tx, id, Order{customer, tx.Now().Add(time.Duration(id-10) * time.Hour)})
		}
	})

	commit(group, func(tx *machine.Tx) {
		for id, o := range byCustomer.Before(tx, Order{"bob", tx.Now()}) {
			if o.Customer != "bob" {
				break
			}
			fmt.Println(id)
		}
	})
	// Output:
	// 2
	// 0
}

// A reader waits until some member has built the index.
func ExampleIndex_Built() {
	app := machine.New("app")
	owners := collections.NewMap[string, string](app, "owners")
	group, ctx := machinetest.New(app), context.Background()
	commit(group, func(tx *machine.Tx) { owners.Set(tx, "diary", "ada") })

	byOwner := collections.NewIndex(owners, "owner", func(_, owner string) string { return owner })
	go func() {
		if err := byOwner.Build(ctx, group); err != nil {
			log.Fatal(err)
		}
	}()
	err := group.View(ctx, func(v machine.View) error {
		if !byOwner.Built(v) {
			return machine.NotYet
		}
		for file := range byOwner.Get(v, "ada") {
			fmt.Println(file)
		}
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: diary
}

func ExampleMap_Prefix() {
	type Key struct {
		Room string
		N    int
	}
	app := machine.New("app")
	messages := collections.NewMap[Key, string](app, "messages")
	commit(machinetest.New(app), func(tx *machine.Tx) {
		messages.Set(tx, Key{"go", 1}, "hello")
		messages.Set(tx, Key{"golf", 1}, "fore")
		for k, text := range messages.Prefix(tx, "go") {
			fmt.Println(k, text)
		}
	})
	// Output: {go 1} hello
}

func ExampleMap_DeleteRange() {
	app := machine.New("app")
	files := collections.NewMap[string, int](app, "files")
	group, ctx := machinetest.New(app), context.Background()
	commit(group, func(tx *machine.Tx) {
		for _, name := range []string{"log/2024", "log/2025", "log/2026", "tmp/a"} {
			files.Set(tx, name, 0)
		}
	})

	if err := errors.Join(files.DeleteRange(ctx, group, "log/", "log/2026"), files.DeletePrefix(ctx, group, "tmp/")); err != nil {
		log.Fatal(err)
	}
	commit(group, func(tx *machine.Tx) {
		for name := range files.All(tx) {
			fmt.Println(name)
		}
	})
	// Output: log/2026
}

// A count of requests that begins again after an hour.
func ExampleMap_Replace() {
	app := machine.New("app")
	requests := collections.NewMap[string, int](app, "requests")
	group := machinetest.New(app)
	for range 3 {
		commit(group, func(tx *machine.Tx) {
			if n, ok := requests.Get(tx, "ada"); ok {
				requests.Replace(tx, "ada", n+1)
			} else {
				requests.SetFor(tx, "ada", 1, time.Hour)
			}
		})
	}
	commit(group, func(tx *machine.Tx) {
		n, _ := requests.Get(tx, "ada")
		left, _ := requests.Lifetime(tx, "ada")
		fmt.Println(n, left.Round(time.Hour))
	})
	// Output: 3 1h0m0s
}

// The values of the field Mail move to the field Email. Each step waits until all members run its version of the program.
func ExampleMap_Rewrite() {
	// Version 2 has both fields. It writes both, and reads Mail.
	type User struct{ Mail, Email string }
	app := machine.New("app")
	users := collections.NewMap[string, User](app, "users")
	group, ctx := machinetest.New(app), context.Background()
	commit(group, func(tx *machine.Tx) { users.Set(tx, "ada", User{Mail: "ada@example.com"}) })

	err := users.Rewrite(ctx, group, "rename Mail", func(_ string, u *User) error {
		u.Email = u.Mail
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}

	// Version 3 reads Email, and still writes both. Version 4 has only Email.
	type User4 struct{ Email string }
	users4 := collections.NewMap[string, User4](machine.New("app"), "users")
	if err := users4.Trim(ctx, group, "Mail"); err != nil {
		log.Fatal(err)
	}

	commit(group, func(tx *machine.Tx) {
		u, _ := users.Get(tx, "ada")
		fmt.Printf("%+v\n", u)
	})
	// Output: {Mail: Email:ada@example.com}
}

// The field Mail gets the name Email in Go, and keeps its stored name. Both versions can run in one group.
func Example_renamedField() {
	type User1 struct{ Mail string }
	type User2 struct {
		Email string `cbor:"Mail"`
	}
	app := machine.New("app")
	users1, users2 := collections.NewMap[string, User1](machine.New("app"), "users"), collections.NewMap[string, User2](app, "users")
	group := machinetest.New(app)
	commit(group, func(tx *machine.Tx) { users1.Set(tx, "ada", User1{"ada@example.com"}) })
	commit(group, func(tx *machine.Tx) {
		u, _ := users2.Get(tx, "ada")
		fmt.Printf("%+v\n", u)
	})
	// Output: {Email:ada@example.com}
}
