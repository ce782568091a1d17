package admit

import (
	"context"
	"log/slog"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// cgroupInterval is how often the cgroup's limit is read.
const cgroupInterval = 5 * time.Second

// availableAtStart is what the settings were derived from. They outlive a restart of the member within the process.
var availableAtStart = sync.OnceValue(platform.MemoryBytes)

// limits are in bytes.
type limits struct {
	total   int64 // the memory limit
	outside int64 // the store's cache outside the Go heap, which cannot shrink
	runtime int64 // the part of total that is for the Go runtime
}

// within returns the limits for a process that may use only this much.
func (l limits) within(available int64) limits {
	if available < l.total {
		l.total, l.runtime = available, min(l.runtime, platform.GoLimit(max(available-l.outside, available/4)))
	}
	return l
}

// Limit returns the bytes that the Go runtime may use.
func (b *Budget) Limit() int64 { return b.limits.Load().runtime }

func (b *Budget) setLimits(l limits) {
	b.limits.Store(&l)
	b.Meter.Streams.SetCapacity(l.runtime / streamsShare)
}

// FollowCgroup lowers the limit while the cgroup's is lower than at the start, until ctx ends. It never exceeds the
// configured limit. A member that shares its process keeps its limit.
func (b *Budget) FollowCgroup(ctx context.Context, log *slog.Logger) {
	if !b.estimated {
		b.follow(ctx, log, availableAtStart(), platform.MemoryBytes)
	}
}

func (b *Budget) follow(ctx context.Context, log *slog.Logger, atStart int64, read func() int64) {
	configured := *b.limits.Load()
	defer b.resize(configured) // the next budget in this process starts from the runtime's limit
	for last := atStart; wakeup.Wait(ctx, cgroupInterval); {
		available, l := read(), configured
		if available == last {
			continue
		}
		if available < atStart {
			l = l.within(available)
		}
		last = available
		b.resize(l)
		log.Info("available memory changed", "available-bytes", available, "limit-bytes", l.total,
			"advice", "restart the member to resize its caches, or to use more memory than at its start")
	}
}

func (b *Budget) resize(l limits) {
	if l == *b.limits.Load() {
		return
	}
	b.setLimits(l)
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(l.runtime)
	}
	b.collect() // Run updates the capacity only after a collection
}
