package testnet

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/testing/built"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

func TestMain(m *testing.M) {
	if job := os.Getenv(libraryVariable); job != "" {
		runLibrary(job)
		return
	}
	// If parallel scripts build their program, one may run the file while another writes it. The scripts report a failed build.
	_ = exec.Command("go", "tool", "-n", "local").Run()
	longtest.Parallel(8)
	os.Exit(m.Run())
}

// run runs a command of the program to its end.
func run(t *testing.T, args ...string) (output string, exit int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), built.Program(t), args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		require.NoError(t, err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}
