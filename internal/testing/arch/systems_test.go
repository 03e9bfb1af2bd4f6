package arch

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/tools/go/packages"

	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// TestOtherSystems checks the types of all packages and their tests for the systems on which CI does not run.
// The compiler would take minutes for each, because it builds all libraries.
func TestOtherSystems(t *testing.T) {
	longtest.Skip(t)
	for _, system := range []string{"windows", "darwin"} {
		all, err := packages.Load(&packages.Config{
			Mode: packages.LoadTypes | packages.NeedDeps | packages.NeedModule, Tests: true, Dir: "../../..", Env: append(os.Environ(), "GOOS="+system),
		}, "./...")
		require.NoError(t, err)
		require.NotEmpty(t, all)
		for p := range packages.Postorder(all) {
			for _, err := range p.Errors {
				t.Errorf("%s: %v", system, err)
			}
		}
	}
}
