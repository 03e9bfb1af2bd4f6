package cli

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

const (
	// goShare is the part of a container's memory that GOMEMLIMIT gets. The databases have their own memory beside it.
	goShare = 0.6
	// gcHeadroom is the amount of garbage after which the collector runs, in bytes. GOGC stays between minGCPercent and
	// maxGCPercent. A leader with many writers has a heap of 15 MB, and is an eighth faster than with Go's 100. A catch-up
	// has 90 MB, mostly without pointers. There the first use of more pages costs more time than the collections do.
	gcHeadroom   = 48 << 20
	minGCPercent = 50
	maxGCPercent = 300
)

// memoryLimitErr says why tuneMemory could not read a limit.
var memoryLimitErr error

// tuneMemory sets GOMEMLIMIT and GOGC, unless the environment has them. Near the limit, the garbage collector runs
// more often, and caches are smaller. Without a limit the kernel would end the process.
//
// Many systems have no control groups, and so no limit to read. That is no reason for a message: `run` logs it.
func tuneMemory() {
	_, memoryLimitErr = memlimit.Set(memlimit.WithRatio(goShare))
	if os.Getenv("GOGC") == "" {
		paceGC(struct{}{})
	}
}

// paceGC sets GOGC for the present heap, and again after each collection.
func paceGC(struct{}) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	debug.SetGCPercent(gcPercent(live[0].Value.Uint64()))
	runtime.AddCleanup(new(*byte), paceGC, struct{}{})
}

// gcPercent returns the value of GOGC for a live heap of a size in bytes.
func gcPercent(live uint64) int {
	headroom, least := uint64(gcHeadroom), uint64(minGCPercent)
	if share := uint64(debug.SetMemoryLimit(-1) / 8); share < headroom {
		// A heap that fills GOMEMLIMIT leaves a small container too little for the program's code and the databases.
		headroom, least = share, minGCPercent/2
	}
	return int(min(max(100*headroom/max(live, 1), least), maxGCPercent))
}
