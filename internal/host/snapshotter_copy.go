package host

import (
	"sync"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// finishRequest completes a SnapshotRequest: it writes the copy, or looks up the snapshot that was just written.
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
		dir := fspath.Join(h.config.Dir, datadir.CopiesDir)
		if c.store, err = snapshot.Open(h.config.FS, dir, snapshot.Options{}); err != nil {
			return nil, 0, err
		}
	}
	c.last = max(c.last, raft.Index(h.config.Epoch)) + 1
	return c.store, c.last, nil
}
