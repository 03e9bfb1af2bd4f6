package cli

import (
	"runtime"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// GOGC follows the heap, up and down.
func TestPaceGC(t *testing.T) {
	reaches := func(ok func(percent uint64) bool) {
		require.Eventually(t, func() bool {
			runtime.GC()
			s := []metrics.Sample{{Name: "/gc/gogc:percent"}}
			metrics.Read(s)
			return ok(s[0].Value.Uint64())
		}, longtest.Patience, time.Millisecond)
	}
	paceGC(struct{}{})
	large := make([]byte, 4*gcHeadroom)
	reaches(func(percent uint64) bool { return percent == minGCPercent })
	runtime.KeepAlive(large)
	reaches(func(percent uint64) bool { return percent > minGCPercent })
}
