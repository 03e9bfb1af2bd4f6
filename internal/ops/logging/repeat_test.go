package logging

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// lines returns the records of a JSON log.
func lines(t *testing.T, out *bytes.Buffer) (all []map[string]any) {
	t.Helper()
	for _, line := range strings.Split(strings.TrimSpace(out.String()), "\n") {
		if line == "" {
			continue
		}
		var r map[string]any
		require.NoError(t, json.Unmarshal([]byte(line), &r), line)
		all = append(all, r)
	}
	out.Reset()
	return all
}

// A warning is written at once, and then once a minute with the number of repetitions.
func TestRepeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		log, flush := New(&out, Options{JSON: true})
		p2p := log.With("subsystem", "p2p")
		for range 90 { // seconds
			p2p.Warn("no bond", "peer", "a", "err", errors.New("refused"))
			time.Sleep(time.Second)
		}
		synctest.Wait()
		all := lines(t, &out)
		require.Len(t, all, 2)
		require.NotContains(t, all[0], "repeated")
		require.InDelta(t, 59, all[1]["repeated"], 1)
		require.Equal(t, "a", all[1]["peer"])
		require.Equal(t, "refused", all[1]["err"])
		require.Equal(t, "p2p", all[1]["subsystem"])
		flush()
		all = lines(t, &out)
		require.Len(t, all, 1)
		require.InDelta(t, 30, all[0]["repeated"], 1)

		time.Sleep(2 * repeatEvery)
		p2p.Warn("no bond", "peer", "a", "err", errors.New("refused"))
		require.NotContains(t, lines(t, &out)[0], "repeated", "it went away and is new again")
		time.Sleep(2 * repeatEvery)
		p2p.Warn("no bond", "peer", "a", "err", errors.New("refused"))
		require.Len(t, lines(t, &out), 1, "long after the last it is told at once")
	})
}

// Records that differ in message, peer, error or logger are written separately. Records
// below level warning are always written.
func TestNoRepeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		log, flush := New(&out, Options{JSON: true})
		log.Warn("m", "peer", "a", "err", "x")
		log.Warn("m", "peer", "b", "err", "x")
		log.Warn("m", "peer", "a", "err", "y")
		log.Warn("n", "peer", "a", "err", "x")
		log.With("group", "g").Warn("m", "peer", "a", "err", "x")
		log.With("group", "h").Warn("m", "peer", "a", "err", "x")
		log.Info("i")
		log.Info("i")
		require.Len(t, lines(t, &out), 8)
		flush()
		require.Empty(t, lines(t, &out))
	})
}

// The number of remembered records is limited, and no record is lost.
func TestRepeatsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		h := repeats{Handler: slog.NewJSONHandler(&out, nil), state: &repeatState{of: map[repeatKey]*repeated{}}}
		log := slog.New(h)
		total := 0
		for range 3 {
			for i := range 2 * maxRepeatKeys {
				log.Error("m", "peer", fmt.Sprint(i))
				log.Error("m", "peer", fmt.Sprint(i))
				total += 2
				require.LessOrEqual(t, len(h.state.of), maxRepeatKeys)
			}
		}
		h.state.flush()
		told := 0
		for _, r := range lines(t, &out) {
			if n, ok := r["repeated"].(float64); ok {
				told += int(n)
			} else {
				told++
			}
		}
		require.Equal(t, total, told)
		time.Sleep(2 * repeatEvery)
		synctest.Wait()
		require.Zero(t, out.Len())
	})
}
