package admit

import (
	"log/slog"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestFollowCgroup(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(9e9))
	synctest.Test(t, func(t *testing.T) {
		var available atomic.Int64
		b := fakeBudget(&heap{})
		b.setLimits(limits{total: 11e9, outside: 1e9, runtime: 9e9})
		go b.follow(t.Context(), slog.New(slog.DiscardHandler), 20e9, available.Load)
		for _, step := range []struct{ available, want int64 }{{15e9, 9e9}, {3e9, 18e8}, {40e9, 9e9}, {2e9, 9e8}} {
			available.Store(step.available)
			time.Sleep(2 * cgroupInterval)
			if got := debug.SetMemoryLimit(-1); b.Limit() != step.want || got != step.want {
				t.Errorf("%+v: the budget's limit is %d, and the runtime's %d", step, b.Limit(), got)
			}
		}
	})
	if got := debug.SetMemoryLimit(-1); got != 9e9 {
		t.Errorf("the runtime's limit remains %d", got)
	}
}
