package catchup

import (
	"fmt"
	"time"
)

// UnservedError reports a block that no peer offered within Config.UnservedTimeout.
type UnservedError struct {
	Block  uint64        // the lowest such block
	Peers  int           // connected peers that offered other blocks
	Waited time.Duration // how long no peer had it
}

func (e *UnservedError) Error() string {
	if e.Peers == 0 {
		return fmt.Sprintf("no peer offered any blocks for %v", e.Waited.Round(time.Millisecond))
	}
	return fmt.Sprintf("none of %d peers had block %d for %v", e.Peers, e.Block, e.Waited.Round(time.Millisecond))
}
