package main

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// The help of each command names the script that runs it.
func TestHelpNamesTheScript(t *testing.T) {
	for _, c := range root().Commands() {
		require.FileExists(t, filepath.Join("..", c.Name()+".sh"))
		require.Contains(t, c.UsageString(), "Usage:\n  testnet/"+c.Name()+".sh [flags]")
	}
}
