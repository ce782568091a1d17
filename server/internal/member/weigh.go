package member

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
)

const (
	// ScanStep is how many keys are scanned before the scan rests. That takes about a millisecond.
	ScanStep = 4096
	// scanRests is how many times longer a scan sleeps than it works, which leaves most of a CPU to other calls.
	scanRests = 3
)

// WeighKeys visits the keys of a range in small steps, each from the store as it is then. What is written meanwhile may
// be visited or not. It returns false if ctx has ended first.
func WeighKeys(ctx context.Context, st raftnode.Store, from, end string, visit func(kv.Weight)) bool {
	for next := from; ; {
		step := time.Now()
		if next = st.Weigh(next, end, ScanStep, visit); next == "" {
			return true
		}
		select {
		case <-time.After(scanRests * time.Since(step)):
		case <-ctx.Done():
			return false
		}
	}
}
