package logmeshtest_test

import (
	"testing"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/logmeshtest"
	"github.com/logmesh/logmesh/machine"
)

// A write survives the crash of the node that took it.
func ExampleNew() {
	var t *testing.T // the argument of your test

	app := machine.New("app")
	greeting := collections.NewCell[string](app, "greeting")
	g := logmeshtest.New(t, 3, app)

	if err := g.Member(0).Update(t.Context(), func(tx *machine.Tx) error { greeting.Set(tx, "hello"); return nil }); err != nil {
		t.Fatal(err)
	}
	g.Kill(0)
	err := g.Member(1).View(t.Context(), func(v machine.View) error {
		if text, _ := greeting.Get(v); text != "hello" {
			t.Errorf("the greeting is %q", text)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
