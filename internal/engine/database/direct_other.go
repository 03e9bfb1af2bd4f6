//go:build !linux

package database

import "github.com/cockroachdb/pebble/v2/vfs"

// setDirect is for Linux alone: files are written through the system's cache.
func setDirect(vfs.File, bool) bool { return false }
