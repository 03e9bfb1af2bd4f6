package machinetest_test

import (
	"context"
	"fmt"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// Each group begins without rows, so tests can share a machine.
func ExampleNew() {
	site := machine.New("site")
	visits := collections.NewCell[int](site, "visits")
	count := machine.Define(site, "count", func(tx *machine.Tx, more int) (int, error) {
		n, _ := visits.Get(tx)
		visits.Set(tx, n+more)
		return n + more, nil
	})

	ctx := context.Background()
	first, second := machinetest.New(site), machinetest.New(site)
	fmt.Println(count.Call(ctx, first, 1))
	fmt.Println(count.Call(ctx, first, 1))
	fmt.Println(count.Call(ctx, second, 1))
	// Output:
	// 1 <nil>
	// 2 <nil>
	// 1 <nil>
}
