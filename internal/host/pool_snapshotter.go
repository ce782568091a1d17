package host

import (
	"io"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/queue"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// Snapshotter is the pool of workers that write snapshots of the states that the applier has pinned.
type Snapshotter struct {
	pool *queue.Pool[snapshotWork]
	// throttle returns the function that pauses between two pieces of a snapshot if isDue says so, and fails once the
	// group has stopped. If throttle is nil, there are no pauses.
	throttle func(g *Group, isDue func() bool) func() error

	copies copies
}

// snapshottersMax bounds the snapshots that are written concurrently. A state machine that blocks while it writes
// occupies one worker.
const snapshottersMax = 16

func newSnapshotter() *Snapshotter {
	return &Snapshotter{pool: queue.NewPool(func(w *snapshotWork) { w.group.snapshotter.do(w) }, snapshottersMax)}
}

func (s *Snapshotter) put(work snapshotWork) { s.pool.Put(&work.group.toSnapshot, work) }

// snapshotWork is one item of a group's queue in the snapshotter: usually a pinned state to write.
type snapshotWork struct {
	group     *Group
	meta      snapshot.Meta
	write     func(io.Writer) error // nil: the snapshot exists, and the state machine continues from it
	compact   raft.Index            // the log can be compacted up to this index afterwards; zero: no compaction
	retention retention             // see shardGroup.compact
	outgoing  bool                  // it is for other members
	request   *SnapshotRequest      // a caller waits for it: see snapshot_request.go

	checkpoint *checkpointWork // instead of a snapshot: the state machine is synced, and the applier continues

	barrier bool // see group_leave.go
}

// Step writes the queued snapshots. It reports whether there is more to do.
func (s *Snapshotter) Step() (more bool) { return s.pool.Step() }

// abort lets the state machine release the state that it has pinned.
func (w *snapshotWork) abort(err error) {
	if w.write != nil {
		w.write(directory.FailingWriter{Err: err})
		w.group.snapshots.done(0)
	}
}

// close aborts all queued snapshots.
func (s *Snapshotter) close() {
	for l, work := s.pool.Take(); l != nil; l, work = s.pool.Take() {
		for i := range work {
			work[i].abort(ErrClosed)
		}
	}
}

// interrupted returns ErrClosed if the snapshot is no longer needed.
func (w *snapshotWork) interrupted() error {
	if w.group.Err() != nil || w.request != nil && w.request.closed.Load() {
		return ErrClosed
	}
	return nil
}

// noteResumed notifies the snapshotter that the state machine resumes from a snapshot. The snapshotter syncs a durable
// state machine, which would otherwise need another restore after a crash. It also removes older snapshots. Otherwise a
// member that lags repeatedly would keep every snapshot it receives until it takes one of its own.
func (g *Group) noteResumed(m snapshot.Meta) {
	g.host.snapshotter.put(snapshotWork{group: g, meta: m})
}
