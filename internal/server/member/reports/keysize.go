package reports

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

const (
	// ScanStep is the number of keys scanned between two sleeps. That takes about a millisecond.
	ScanStep = 4096
	// scanSleepFactor is the ratio of a scan's sleep time to its work time, which leaves most of a CPU to other calls.
	scanSleepFactor = 3
)

// WeighKeys visits the keys of a range in small steps, each on the then current store. Concurrent writes may or may not
// be visited. It returns false if ctx is done first.
func WeighKeys(ctx context.Context, st part.Store, from, end string, visit func(kv.Weight)) bool {
	for next := from; ; {
		step := time.Now()
		if next = st.Weigh(next, end, ScanStep, visit); next == "" {
			return true
		}
		if !wakeup.Sleep(ctx, scanSleepFactor*time.Since(step)) {
			return false
		}
	}
}
