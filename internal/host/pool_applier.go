package host

import (
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/host/queue"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// Applier is the pool of workers that call the state machines.
type Applier struct {
	pool *queue.Pool[applyWork]

	// completing is true while callers are notified of their outcomes, and is cleared before the applier wakes the
	// shard. With several groups, the last store wins.
	completing atomic.Bool
	yield      func() // lets the notified callers run first; nil in a simulator
}

// applyWork is one item in a group's apply queue. The field that is set selects the operation.
type applyWork struct {
	group    *Group
	entries  []raft.Entry
	since    time.Duration // shard time at which this member learned that entries are committed
	restore  *raft.Restore
	corrupt  raft.Index       // replace the snapshot at this index with a new one
	outgoing raft.Index       // take an outgoing snapshot at this index or later
	recovery *snapshot.Meta   // restore a state machine that has lost its state
	compact  bool             // see Group.CompactSoon
	request  *SnapshotRequest // a caller's snapshot request
	quota    int64            // compact the log to at most this many bytes: see preparer_limit.go

	checkpoint *checkpointWork
	scheduled  bool // see shard_snapshot.go

	lookup      *lookupMessage // see applier_lookup.go
	lookupRound bool
	saveResults *error // receives the outcome: see Group.SaveResults

	barrier bool // see group_leave.go
}

// appliersMax bounds the state machines that run or block concurrently. Others wait for a free worker.
const appliersMax = 1 << 10

func newApplier() *Applier {
	return &Applier{pool: queue.NewPool(func(w *applyWork) { w.group.applier.do(w) }, appliersMax)}
}

func (a *Applier) put(work applyWork) { a.pool.Put(&work.group.toApply, work) }

// Step applies all queued work. It reports whether there is more to do.
func (a *Applier) Step() (more bool) { return a.pool.Step() }

// A caller often proposes its next command as soon as the previous one is applied. So the applier yields to the callers
// before it reports to the shard. Their commands then reach the shard with that report, as one batch instead of many,
// and the same messages carry the new commit index to the followers.
const (
	// yieldEvery is the number of callers per yield. The scheduler runs about thirty other goroutines before it resumes
	// one that has yielded.
	yieldEvery = 32
	// yieldsMax and yieldTime bound the number and the total time of the yields for one batch. Each can take ten
	// milliseconds if the application's other goroutines keep the CPUs busy.
	yieldsMax = 16
	yieldTime = 2 * time.Millisecond
)
