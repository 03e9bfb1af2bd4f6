package main

import "testing"

// The program of this checkout takes the flags, and its result has the time.
func TestJoinLogmesh(t *testing.T) {
	program, err := build(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := joinLogmesh(t.Context(), program, work{Writes: 2000, Keys: 1000}, t.TempDir()); err != nil {
		t.Fatal(err)
	}
}
