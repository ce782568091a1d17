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

// Taking is a call of Compact or Copy.
type Taking struct {
	ending
	group   *Group
	least   raft.Index // the snapshot must be of this entry or a later one
	reads   bool       // the caller of Copy reads it
	streams bool       // the caller writes the state itself: see pinStream

	mu     sync.Mutex
	state  takingState
	failed error            // why there is no snapshot, once it is over
	meta   snapshot.Meta    // of the snapshot
	reader *snapshot.Reader // of a copy
	pinned *archive.Pinned  // until the caller takes it
	left   atomic.Bool      // the caller needs nothing any more
}

// takingState is how far a Taking is.
type takingState uint8

const (
	takingWaits takingState = iota // until the state machine can take a snapshot
	takingAsked                    // the applier and the snapshotter have it
	takingOver
)

// copiesMax is how many copies callers can have at a time. Each one is a file of the size of the state.
const copiesMax = 4

// Compact requests a snapshot of everything applied so far, and then a log compaction, except for the usual tail. Done
// is closed when the snapshot is durable. If such a snapshot exists, none is written.
func (g *Group) Compact() *Taking { return g.take(g.Executed(), false) }

// Copy requests a full snapshot for the caller, at index least or later. It waits until at least one entry is applied,
// because no cluster could be restored from less. After Done, Read reads the copy. The caller must call Close, or the
// copy stays on disk.
func (g *Group) Copy(least raft.Index) (*Taking, error) {
	if g.copies.Add(1) > copiesMax {
		g.copies.Add(-1)
		return nil, errorf("%w: %d backups of this member are already in progress", ErrOverloaded, copiesMax)
	}
	return g.take(max(least, 1), true), nil
}

func (g *Group) take(least raft.Index, reads bool) *Taking {
	t := &Taking{ending: newEnding(), group: g, least: least, reads: reads}
	g.wait(t)
	return t
}

// Done is closed when the snapshot is there, or when there will be none.
func (t *Taking) Done() <-chan struct{} { return t.done }

// Err says, after Done, why there is no snapshot; nil if there is one.
func (t *Taking) Err() error { return t.err }

// Index returns the snapshot's index, after Done. After Compact it is below the applied index if no command came after
// the last snapshot, which then has the same state.
func (t *Taking) Index() raft.Index { return t.meta.Index }

// Read reads the snapshot of a Copy: the session table, and then the state machine's data. Corruption on disk is an
// error.
func (t *Taking) Read(b []byte) (int, error) { return t.reader.Read(b) }

// Close ends the call. Nothing is left of a copy then, and one that is being written is interrupted.
func (t *Taking) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.left.Swap(true) {
		return
	}
	if t.reads {
		t.group.copies.Add(-1)
	}
	t.drop()
}

// drop gives the copy back, if there is one. The caller holds mu.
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

// begin implements waiter.
func (t *Taking) begin(g *Group) { t.tick(g) }

// tick implements waiter. It asks the applier again if the state machine could not take a snapshot the last time.
func (t *Taking) tick(g *Group) {
	t.mu.Lock()
	state, left, err := t.state, t.left.Load(), t.failed
	if state == takingWaits {
		t.state = takingAsked
	}
	t.mu.Unlock()
	switch {
	case left:
		t.end(ErrClosed)
	case state == takingOver:
		t.end(err)
	case state == takingWaits:
		g.host.applier.put(applyWork{group: g, taking: t})
	}
}

// putOff has the shard ask again at its next tick. Called by the applier.
func (t *Taking) putOff() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.state = takingWaits
}

// settle ends the work for the call. The shard notifies the caller at its next tick. r is the caller's, or nil.
func (t *Taking) settle(m snapshot.Meta, r *snapshot.Reader, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.state, t.meta, t.reader, t.failed = takingOver, m, r, err
	if t.left.Load() {
		t.drop()
	}
}

// take has the snapshotter make what a caller asks for.
func (a *Applier) take(g *Group, t *Taking) {
	newest, _, _ := g.host.snapshots.Latest(g.id)
	switch {
	case !t.reads && !t.streams && newest.Index >= t.least:
		t.settle(newest, nil, nil)
		return
	case !g.onApplier.canPin() || g.onApplier.taken < t.least:
		t.putOff()
		return
	}
	i, term := g.onApplier.taken, g.onApplier.termTaken()
	switch m := (snapshot.Meta{Group: g.id, Index: i, Term: term, Configuration: g.onApplier.machineAt}); {
	case t.streams:
		a.pinStream(g, t, m)
		return
	case t.reads:
		a.pinCopy(g, t, m)
		return
	}
	if g.sole != nil && a.pinSmall(g, i, term) {
		if !g.onApplier.placed { // nothing was applied since the restore, and there is no other snapshot
			t.settle(newest, nil, nil)
			return
		}
	} else if err := a.pin(g, i, term, false); err != nil {
		t.settle(newest, nil, err)
		return
	}
	// The snapshotter comes to this after the snapshot.
	a.host.snapshotter.put(snapshotWork{group: g, taking: t})
}

// pinCopy has the snapshotter write a copy of the state as it is now, that of entry m.Index.
func (a *Applier) pinCopy(g *Group, t *Taking, m snapshot.Meta) {
	write, err := g.machine.Snapshot()
	if err != nil {
		t.settle(m, nil, err)
		return
	}
	g.onApplier.compaction.busy.Store(true)
	work := snapshotWork{group: g, meta: m, write: directory.WithSessions(g.onApplier.sessions.Pin(), write), taking: t}
	a.host.snapshotter.put(work)
}

// take ends a Taking: it writes the copy, or looks for the snapshot that was written just before.
func (s *Snapshotter) take(work *snapshotWork) {
	if work.write == nil {
		newest, _, _ := s.host.snapshots.Latest(work.group.id)
		work.taking.settle(newest, nil, work.group.unwritten)
		return
	}
	r, err := s.copy(work)
	work.group.onApplier.compaction.done(0)
	work.taking.settle(work.meta, r, err)
}

// copy writes a copy. It is gone when the reader is closed.
func (s *Snapshotter) copy(work *snapshotWork) (*snapshot.Reader, error) {
	in, number, err := s.copies.next(s.host)
	if err != nil {
		work.write(directory.FailingWriter{Err: err})
		return nil, err
	}
	m := snapshot.Meta{Group: work.group.id, Index: number, Term: 1}
	if _, err := s.store(in, m, work); err != nil {
		return nil, err
	}
	r, err := in.Read(m)
	if failed := in.Remove(m); err == nil && failed != nil {
		s.host.logger.Warn("failed to remove temporary snapshot file; will retry at the next start", "error", failed)
	}
	return r, err
}

// copies is where the copies of all groups are.
type copies struct {
	mu    sync.Mutex
	store *snapshot.Store // nil: there has been no copy
	last  raft.Index      // the number of the last one
}

// next returns where a copy is written, and its number. Each copy has one of its own instead of its entry, because
// there may be several of one entry. No start uses a number of an earlier one: what that has not closed yet would take
// the new file with it.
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
