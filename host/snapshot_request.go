package host

import (
	"path"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// Snapshots on request. Compact takes one for the member itself, as when its log has grown. Copy takes one for the
// caller to read.
//
// A copy is first written to a temporary file in a directory of its own. If the state machine wrote to the caller
// directly, a slow reader would block other snapshots, and the log would grow. The file is removed when the caller has
// read it, and at the next start.

// Taking is a snapshot request: a call of Compact or Copy.
type Taking struct {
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

// requestPhase is the progress of a Taking.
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
func (g *Group) Compact() *Taking { return g.requestSnapshot(g.Executed(), false) }

// Copy requests a full snapshot for the caller, at index least or later. It waits until at least one entry is applied,
// because no cluster could be restored from less. After Done, Read reads the copy. The caller must call Close, or the
// copy stays on disk.
func (g *Group) Copy(least raft.Index) (*Taking, error) {
	if g.copies.Add(1) > copiesMax {
		g.copies.Add(-1)
		return nil, errorf("%w: %d backups of this member are already in progress", ErrOverloaded, copiesMax)
	}
	return g.requestSnapshot(max(least, 1), true), nil
}

func (g *Group) requestSnapshot(minIndex raft.Index, isCopy bool) *Taking {
	t := &Taking{future: newFuture(), group: g, minIndex: minIndex, isCopy: isCopy}
	g.wait(t)
	return t
}

// Done is closed when the snapshot is ready, or has failed.
func (t *Taking) Done() <-chan struct{} { return t.done }

// Err returns, after Done, nil if the snapshot is ready, and otherwise the reason.
func (t *Taking) Err() error { return t.err }

// Index returns the snapshot's index, after Done. After Compact it is below the applied index if no command came after
// the last snapshot, which then has the same state.
func (t *Taking) Index() raft.Index { return t.meta.Index }

// Read reads the snapshot of a Copy: the session table, and then the state machine's data. Corruption on disk is an
// error.
func (t *Taking) Read(b []byte) (int, error) { return t.reader.Read(b) }

// Close releases the request. A copy is deleted, or interrupted if it is still being written.
func (t *Taking) Close() {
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
func (t *Taking) drop() {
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

// start implements waiter.
func (t *Taking) start(g *shardGroup) { t.tick(g) }

// tick implements waiter. It asks the applier again if the state machine could not take a snapshot the last time.
func (t *Taking) tick(g *shardGroup) {
	t.mu.Lock()
	state, closed, err := t.state, t.closed.Load(), t.failed
	if state == requestWaiting {
		t.state = requestRunning
	}
	t.mu.Unlock()
	switch {
	case closed:
		t.complete(ErrClosed)
	case state == requestDone:
		t.complete(err)
	case state == requestWaiting:
		g.host.applier.put(applyWork{group: g.shared, request: t})
	}
}

// postpone has the shard retry at its next tick. Called by the applier.
func (t *Taking) postpone() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.state = requestWaiting
}

// settle records the result. The shard notifies the caller at its next tick. r is the copy's reader, or nil.
func (t *Taking) settle(m snapshot.Meta, r *snapshot.Reader, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.state, t.meta, t.reader, t.failed = requestDone, m, r, err
	if t.closed.Load() {
		t.drop()
	}
}

// handleRequest has the snapshotter write the snapshot that a caller has requested.
func (g *applierGroup) handleRequest(t *Taking) {
	newest, _, _ := g.host.snapshots.Latest(g.id)
	switch {
	case !t.isCopy && !t.streams && newest.Index >= t.minIndex:
		t.settle(newest, nil, nil)
		return
	case !g.canPin() || g.processed < t.minIndex:
		t.postpone()
		return
	}
	i, term := g.processed, g.lastTerm()
	switch m := (snapshot.Meta{Group: g.id, Index: i, Term: term, Configuration: g.appliedConfig}); {
	case t.streams:
		g.pinStream(t, m)
		return
	case t.isCopy:
		g.pinCopy(t, m)
		return
	}
	if g.sole != nil && g.pinSmall(i, term) {
		if !g.hasPosition { // nothing was applied since the restore, and there is no other snapshot
			t.settle(newest, nil, nil)
			return
		}
	} else if err := g.pin(i, term, false); err != nil {
		t.settle(newest, nil, err)
		return
	}
	// The snapshotter handles this after the snapshot.
	g.host.snapshotter.put(snapshotWork{group: g.shared, request: t})
}

// pinCopy has the snapshotter write a copy of the current state, at index m.Index.
func (g *applierGroup) pinCopy(t *Taking, m snapshot.Meta) {
	write, err := g.machine.Snapshot()
	if err != nil {
		t.settle(m, nil, err)
		return
	}
	g.shared.snapshots.busy.Store(true)
	work := snapshotWork{
		group: g.shared, meta: m, write: directory.WithSessions(g.sessions.Pin(), write), request: t,
	}
	g.host.snapshotter.put(work)
}

// finishRequest completes a Taking: it writes the copy, or looks up the snapshot that was just written.
func (s *snapshotterGroup) finishRequest(work *snapshotWork) {
	if work.write == nil {
		newest, _, _ := s.host.snapshots.Latest(work.group.id)
		work.request.settle(newest, nil, s.lastErr)
		return
	}
	r, err := s.copy(work)
	work.group.snapshots.done(0)
	work.request.settle(work.meta, r, err)
}

// copy writes a copy, whose file is deleted when the reader is closed.
func (s *snapshotterGroup) copy(work *snapshotWork) (*snapshot.Reader, error) {
	in, number, err := s.host.snapshotter.copies.next(s.host)
	if err != nil {
		work.write(directory.FailingWriter{Err: err})
		return nil, err
	}
	m := snapshot.Meta{Group: work.group.id, Index: number, Term: 1}
	if _, err := s.store(in, m, work); err != nil {
		return nil, err
	}
	r, err := in.Read(m)
	failed := in.Remove(m)
	if err == nil && failed != nil {
		s.host.logger.Warn("failed to remove temporary snapshot file; will retry at the next start", "error", failed)
	}
	return r, err
}

// copies stores the copies of all groups.
type copies struct {
	mu    sync.Mutex
	store *snapshot.Store // nil: there has been no copy
	last  raft.Index      // the number of the last one
}

// next returns the store for a copy, and its number. Copies are numbered instead of named by index, because there may
// be several of one index. Numbers are not reused across starts: closing a reader of an earlier start would delete the
// new file.
func (c *copies) next(h *Host) (in *snapshot.Store, number raft.Index, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.store == nil {
		dir := path.Join(h.config.Dir, datadir.CopiesDir)
		if c.store, err = snapshot.Open(h.config.FS, dir, snapshot.Options{}); err != nil {
			return nil, 0, err
		}
	}
	c.last = max(c.last, raft.Index(h.config.Epoch)) + 1
	return c.store, c.last, nil
}
