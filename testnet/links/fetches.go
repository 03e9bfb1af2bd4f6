package links

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/testnet/network"
)

// fill writes random values of a size to the rows with the given numbers. It returns the bytes of their keys and values.
func fill(ctx context.Context, n *network.Node, numbers []int, size int) (bytes int, err error) {
	for some := range slices.Chunk(numbers, 1000) {
		items := make([]api.Item, len(some))
		for i, number := range some {
			items[i] = api.Item{Key: fmt.Sprintf("%08d", number), Value: random(size)}
			bytes += len(items[i].Key) + size
		}
		if _, err := n.API().PutAll(ctx, items); err != nil {
			return 0, fmt.Errorf("fill the table: %w", err)
		}
	}
	return bytes, nil
}

// join gives the new node a ticket that names only the founder.
func join(ctx context.Context, l *lab) ([]figure, error) {
	if err := l.found(ctx, alike(l.path)); err != nil {
		return nil, err
	}
	if _, err := fill(ctx, l.nodes[0], mathrand.Perm(3000), smallValue); err != nil {
		return nil, err
	}
	if _, err := network.Agree(ctx, l.nodes); err != nil {
		return nil, err
	}
	late, err := l.add(l.path)
	if err != nil {
		return nil, err
	}
	took, err := l.start(ctx, late)
	return []figure{
		{name: "online, s", value: took.Seconds(), decimals: 1},
		{name: "online, round trips", value: ratio(took.Seconds(), l.path.RoundTrip.Seconds()), decimals: 1},
	}, err
}

// catchUp compares a catch-up with its limit: the time in which the voters' uplinks together carry the compressed files.
func catchUp(ctx context.Context, l *lab) ([]figure, error) {
	compressed, err := compressedSize(l.Input)
	if err != nil {
		return nil, err
	}
	if err := l.found(ctx, alike(Path{})); err != nil {
		return nil, err
	}
	if err := l.command(ctx, l.nodes[0], "kv", "import", "--skip-larger", "--skip-special", l.Input); err != nil {
		return nil, err
	}
	if _, err := network.Agree(ctx, l.nodes); err != nil {
		return nil, err
	}
	if err := l.slowDown(ctx); err != nil {
		return nil, err
	}
	late, err := l.add(l.path)
	if err != nil {
		return nil, err
	}
	online, err := l.start(ctx, late)
	if err != nil {
		return nil, err
	}
	received := late.Host.Traffic().Received
	if _, err := network.Agree(ctx, l.nodes); err != nil {
		return nil, err
	}
	seconds, err := sessionSeconds(late.Said())
	return []figure{
		{name: "catch-up, s", value: seconds, decimals: 1},
		{name: "catch-up ÷ limit", value: ratio(seconds, float64(compressed)/tcpShare/l.path.rate(3, 1)), decimals: 2},
		{name: "online, s", value: online.Seconds(), decimals: 1},
		{name: "received, MB", value: float64(received) / 1e6, decimals: 1},
		{name: "received ÷ compressed files", value: float64(received) / float64(compressed), decimals: 2},
	}, err
}

// sessionSeconds returns the sum of the times of the catch-ups in a node's log.
func sessionSeconds(log string) (float64, error) {
	sum, found := 0.0, false
	for line := range strings.Lines(log) {
		var record struct {
			Msg     string
			Seconds float64
		}
		if json.Unmarshal([]byte(line), &record) == nil && (record.Msg == "catch-up done" || record.Msg == "catch-up failed") {
			sum, found = sum+record.Seconds, true
		}
	}
	if !found {
		return 0, errors.New("the node needed no catch-up; give --input more files")
	}
	return sum, nil
}

// compressedSize returns the bytes of the files that fit into a value, with their names. They are compressed in pieces,
// at the fastest level of zstd. The result does not depend on the program that is measured.
func compressedSize(dir string) (size int, err error) {
	const piece = 256 << 10
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		return 0, err
	}
	var waiting []byte
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		if info, err := d.Info(); err != nil || info.Size() > api.MaxValue {
			return err
		}
		data, err := os.ReadFile(path)
		if waiting = append(append(waiting, strings.TrimPrefix(path, dir)...), data...); len(waiting) >= piece {
			size += len(encoder.EncodeAll(waiting, nil))
			waiting = waiting[:0]
		}
		return err
	})
	return size + len(encoder.EncodeAll(waiting, nil)), err
}

// differences rewrites the same scattered rows until all voters have deleted the log that the observer lacks.
func differences(ctx context.Context, l *lab) ([]figure, error) {
	const valueSize = 200
	if err := l.found(ctx, alike(Path{}), "--keep-log", "1MiB"); err != nil {
		return nil, err
	}
	voters, numbers := l.nodes, mathrand.Perm(l.TableRows)
	observer, err := l.add(Path{}, "--role", "observer")
	if err != nil {
		return nil, err
	}
	if _, err := l.start(ctx, observer); err != nil {
		return nil, err
	}
	state, err := fill(ctx, voters[0], slices.Sorted(slices.Values(numbers)), valueSize)
	if err != nil {
		return nil, err
	}
	had, err := network.Agree(ctx, l.nodes)
	if err != nil {
		return nil, err
	}
	l.stop(observer, os.Interrupt)
	for slices.ContainsFunc(voters, func(n *network.Node) bool { st, _ := n.Status(); return st.Begin <= had.Applied+1 }) {
		if _, err := fill(ctx, voters[0], numbers[:len(numbers)/100], valueSize); err != nil {
			return nil, err
		}
	}
	now, err := network.Agree(ctx, voters)
	if err := errors.Join(err, l.slowDown(ctx)); err != nil {
		return nil, err
	}
	before, began := observer.Host.Traffic(), time.Now()
	if _, err := l.start(ctx, observer); err != nil {
		return nil, err
	}
	if _, err := l.until(ctx, observer, "has not caught up", logmesh.Applied(now.Applied)); err != nil {
		return nil, err
	}
	after, took := observer.Host.Traffic(), time.Since(began)
	_, err = network.Agree(ctx, l.nodes)
	return []figure{
		{name: "received ÷ state", value: float64(after.Received-before.Received) / float64(state), decimals: 3},
		{name: "sent ÷ state", value: float64(after.Sent-before.Sent) / float64(state), decimals: 3},
		{name: "caught up, s", value: took.Seconds(), decimals: 1},
	}, err
}
