package stage

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"
)

// Process is a started process. Only one goroutine may send requests to it.
type Process struct {
	name   string
	cmd    *exec.Cmd
	in     io.WriteCloser
	out    *json.Decoder
	stderr tail
	wait   func() error // may be called again
}

// endPatience is how long a process may take to end by itself.
const endPatience = 10 * time.Second

// start starts a process, which is killed when ctx ends.
func (s Self) start(ctx context.Context, part, name string) (*Process, error) {
	p := &Process{name: name}
	p.cmd = exec.CommandContext(ctx, s[0], append(s[1:len(s):len(s)], part)...)
	p.cmd.Args[0] = os.Args[0]
	p.cmd.Stderr = &p.stderr
	p.cmd.WaitDelay = time.Second
	ownProcessGroup(p.cmd)
	var err error
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	p.out, p.wait = json.NewDecoder(out), sync.OnceValue(p.cmd.Wait)
	return p, nil
}

// Do sends a request to p and waits for the result. If p has ended, the error says why.
func Do[R any](p *Process, verb string, args any) (result R, err error) {
	raw, err := json.Marshal(args)
	if err != nil {
		return result, fmt.Errorf("%s: %s: %w", p.name, verb, err)
	}
	a := response{Result: &result}
	if err = json.NewEncoder(p.in).Encode(request{verb, raw}); err == nil {
		err = p.out.Decode(&a)
	}
	if err != nil {
		if ended := p.End(); ended != nil {
			err = ended
		}
		return result, fmt.Errorf("%s: %s: %w", p.name, verb, err)
	}
	if a.Error != "" {
		return result, fmt.Errorf("%s: %s: %s", p.name, verb, a.Error)
	}
	return result, nil
}

// End lets p end by itself, and kills it if that takes too long.
func (p *Process) End() error {
	_ = p.in.Close() // the process may have ended already
	kill := time.AfterFunc(endPatience, func() { _ = p.Kill() })
	defer kill.Stop()
	err := p.wait()
	if text := p.stderr.String(); err != nil && text != "" {
		return fmt.Errorf("%w; it said: %s", err, text)
	}
	return err
}

// Kill ends p at once.
func (p *Process) Kill() error { return p.cmd.Process.Kill() }

// tailBytes is how much of a process's standard error is kept.
const tailBytes = 4 << 10

// tail keeps the end of the written data.
type tail struct {
	mu   sync.Mutex
	data []byte
}

func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.data = append(t.data, p...)
	t.data = t.data[max(len(t.data)-tailBytes, 0):]
	return len(p), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(bytes.TrimSpace(t.data))
}
