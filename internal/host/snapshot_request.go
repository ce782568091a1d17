package host

import (
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// Snapshots on request. Compact takes one for the member itself, as when its log has grown. Copy takes one for the
// caller to read.
//
// A copy is first written to a temporary file in a directory of its own. If the state machine wrote to the caller
// directly, a slow reader would block other snapshots, and the log would grow. The file is removed when the caller has
// read it, and at the next start.

// SnapshotRequest is a snapshot request: a call of Compact or Copy.
type SnapshotRequest struct {
	future
	group    *Group
	minIndex raft.Index // the lowest acceptable snapshot index
	isCopy   bool       // a call of Copy, whose caller reads the snapshot
	streams  bool       // the caller writes the state itself: see pinStream

	mu     sync.Mutex
	state  requestPhase
	failed error            // why there is no snapshot, in state requestDone
	meta   snapshot.Meta    // the resulting snapshot
	reader *snapshot.Reader // for a copy
	pinned *archive.Pinned  // until the caller takes it
	closed atomic.Bool      // the caller has called Close
}

// requestPhase is the progress of a SnapshotRequest.
type requestPhase uint8

const (
	requestWaiting requestPhase = iota // until the state machine can take a snapshot
	requestRunning                     // the applier and the snapshotter have it
	requestDone
)

// copiesMax bounds the copies that callers can have open. Each is a file as large as the state.
const copiesMax = 4

// Compact requests a snapshot of everything applied so far, and then a log compaction, except for the usual tail. Done
// is closed when the snapshot is durable. If such a snapshot exists, none is written.
func (g *Group) Compact() *SnapshotRequest { return g.requestSnapshot(g.AppliedIndex(), false) }

// Copy requests a full snapshot for the caller, at index least or later. It waits until at least one entry is applied,
// because no cluster could be restored from less. After Done, Read reads the copy. The caller must call Close, or the
// copy stays on disk.
func (g *Group) Copy(least raft.Index) (*SnapshotRequest, error) {
	if g.copies.Add(1) > copiesMax {
		g.copies.Add(-1)
		return nil, errorf("%w: %d backups of this member are already in progress", ErrOverloaded, copiesMax)
	}
	return g.requestSnapshot(max(least, 1), true), nil
}

func (g *Group) requestSnapshot(minIndex raft.Index, isCopy bool) *SnapshotRequest {
	t := &SnapshotRequest{future: newFuture(), group: g, minIndex: minIndex, isCopy: isCopy}
	g.wait(t)
	return t
}

// Done is closed when the snapshot is ready, or has failed.
func (t *SnapshotRequest) Done() <-chan struct{} { return t.done }

// Err returns, after Done, nil if the snapshot is ready, and otherwise the reason.
func (t *SnapshotRequest) Err() error { return t.err }

// Index returns the snapshot's index, after Done. After Compact it is below the applied index if no command came after
// the last snapshot, which then has the same state.
func (t *SnapshotRequest) Index() raft.Index { return t.meta.Index }

// Read reads the snapshot of a Copy: the session table, and then the state machine's data. Corruption on disk is an
// error.
func (t *SnapshotRequest) Read(b []byte) (int, error) { return t.reader.Read(b) }

// Close releases the request. A copy is deleted, or interrupted if it is still being written.
func (t *SnapshotRequest) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed.Swap(true) {
		return
	}
	if t.isCopy {
		t.group.copies.Add(-1)
	}
	t.drop()
}

// drop releases the copy, if there is one. The caller holds mu.
func (t *SnapshotRequest) drop() {
	if t.pinned != nil {
		t.pinned.Write(directory.FailingWriter{Err: ErrClosed})
		t.pinned = nil
	}
	if t.reader == nil {
		return
	}
	if err := t.reader.Close(); err != nil {
		t.group.host.logger.Warn("failed to remove temporary snapshot file; will retry at the next start",
			"group", uint64(t.group.id), "error", err)
	}
}

// postpone has the shard retry at its next tick. Called by the applier.
func (t *SnapshotRequest) postpone() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.state = requestWaiting
}

// settle records the result. The shard notifies the caller at its next tick. r is the copy's reader, or nil.
func (t *SnapshotRequest) settle(m snapshot.Meta, r *snapshot.Reader, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.state, t.meta, t.reader, t.failed = requestDone, m, r, err
	if t.closed.Load() {
		t.drop()
	}
}

// CompactSoon requests a snapshot of the current state and then a log compaction, however short the log is. It does not
// wait. It does nothing if such a snapshot exists, or one is being written.
func (g *Group) CompactSoon() {
	if newest, ok, _ := g.host.snapshots.Latest(g.id); ok && newest.Index >= g.AppliedIndex() {
		return
	}
	g.host.applier.put(applyWork{group: g, compact: true})
}
