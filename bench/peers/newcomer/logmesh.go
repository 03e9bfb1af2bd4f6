package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// joinLogmesh returns the seconds of logmesh bench catchup. Nobody writes meanwhile.
func joinLogmesh(ctx context.Context, program string, w work, dir string) (float64, error) {
	text, err := output(exec.CommandContext(ctx, program, "bench", "catchup", "--writes", "0", "--json", "--dir", dir,
		"--entries", fmt.Sprint(w.Writes), "--keys", fmt.Sprint(w.Keys), "--size", fmt.Sprint(valueSize), fmt.Sprint("--import=", w.Import)))
	if err != nil {
		return 0, err
	}
	var result struct{ Seconds float64 }
	if err := json.Unmarshal(text, &result); err != nil {
		return 0, fmt.Errorf("the bench's result: %w", err)
	}
	if result.Seconds <= 0 {
		return 0, fmt.Errorf("the bench says %g seconds", result.Seconds)
	}
	return result.Seconds, nil
}

// build makes the program in dir, as its own module says, not as this one would.
func build(ctx context.Context, dir string) (string, error) {
	root, err := output(exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/logmesh/logmesh"))
	if err != nil {
		return "", fmt.Errorf("%w (run the comparison in its directory: go -C bench/peers run ./newcomer)", err)
	}
	program := filepath.Join(dir, "logmesh")
	_, err = output(exec.CommandContext(ctx, "go", "-C", strings.TrimSpace(string(root)), "build", "-o", program, "./cmd/node"))
	return program, err
}

// output returns what a command writes. Its error has the end of what the command complained about.
func output(cmd *exec.Cmd) ([]byte, error) {
	var complaint bytes.Buffer
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		const enough = 300
		text := strings.Join(strings.Fields(complaint.String()), " ")
		return nil, fmt.Errorf("%s %s: %w: %s", filepath.Base(cmd.Path), cmd.Args[1], err, text[max(len(text)-enough, 0):])
	}
	return out, nil
}
