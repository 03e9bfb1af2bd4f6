package groupdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/database"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state/disk"
)

// leftFile is in the directory of a member that left the group by itself, and has its raft id.
const leftFile = "LEFT"

// SetLeft records that the member in dir left the group by itself.
func SetLeft(dir string, id codec.RaftID) error {
	return os.WriteFile(filepath.Join(dir, leftFile), []byte(id.String()), 0o600)
}

// HasLeft reports whether the member in dir left the group by itself under this raft id.
func HasLeft(dir string, id codec.RaftID) bool {
	text, err := os.ReadFile(filepath.Join(dir, leftFile))
	return err == nil && string(text) == id.String()
}

// former returns the place of a member's directory after the group has removed the member. The log in it may have
// what nobody else has, until the node has the group's data again.
func former(dir string) string {
	return filepath.Join(filepath.Dir(filepath.Dir(dir)), "former", filepath.Base(dir))
}

// formerRows returns the places of a group's old rows, the most recent first: where SetAside moves them, and where the manual
// tells people to. Peers learn which old rows match theirs, so the rows of another group must not be among them.
func formerRows(dir string, group codec.GroupID) []string {
	places := []string{filepath.Join(dir, disk.Dir+".old"), filepath.Join(former(dir), disk.Dir)}
	if _, err := os.Stat(dir + ".old"); err != nil {
		return places
	}
	if st, _ := ledger.Stat(database.Unlocked(vfs.Default), dir+".old"); st.Group == group { // the name of another group may end in ".old"
		places = append(places, filepath.Join(dir+".old", disk.Dir))
	}
	return places
}

// SetAside moves the directory of a removed member away, so that the node can join the group as a new member.
func SetAside(dir string) error {
	to := former(dir)
	if err := errors.Join(os.RemoveAll(to), os.MkdirAll(filepath.Dir(to), 0o700)); err != nil {
		return err
	}
	return os.Rename(dir, to)
}

// FormerMembers returns the members in the log that SetAside has kept. They lead the node back into the group.
func FormerMembers(dir string) []codec.Member {
	if _, err := os.Stat(former(dir)); err != nil {
		return nil
	}
	end, err := ledger.ReadEnd(vfs.Default, former(dir), consensus.Fold)
	if err != nil {
		return nil // the node needs to be told whom to join
	}
	return end.Config.Members
}

// DropFormer deletes what SetAside has kept.
func DropFormer(dir string) error {
	err := os.RemoveAll(former(dir))
	if err == nil {
		err = os.Remove(filepath.Dir(former(dir))) // unless that of another group is there
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}
