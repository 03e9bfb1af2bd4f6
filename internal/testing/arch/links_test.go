package arch

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/tools/go/packages"
)

// Only programs that import package dht link the library of the DHT.
func TestDHTIsLinkedOnRequest(t *testing.T) {
	links := func(dirs ...string) bool {
		all, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps, Dir: "../../.."}, dirs...)
		require.NoError(t, err)
		for p := range packages.Postorder(all) {
			require.Empty(t, p.Errors)
			if strings.Contains(p.PkgPath, "kad-dht") {
				return true
			}
		}
		return false
	}
	require.True(t, links("./dht"))
	require.False(t, links(".", "./admin", "./client", "./collections", "./logmeshtest", "./machine/...", "./mesh/...", "./p2p/..."))
}
