package kv

import (
	"cmp"
	"sync"

	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/capability/private"
)

// Pinned reads one revision over several calls, even if the store is compacted or restored meanwhile. Until it is
// closed, Trim keeps the versions that it sees, and DurableStore.Close waits. One goroutine at a time may read.
type Pinned struct {
	Current int64 // the store's revision at the time of Pin

	view     view // pinned, and without the lock
	revision int64
	closing  sync.Once
	pacing
}

// pacing is set by the server.
type pacing = private.Option[capability.Pacing]

// Pin pins a revision, or the latest one if revision is not positive. The caller must call Close. Errors are
// ErrCompacted and ErrFutureRevision.
func (s *Store) Pin(revision int64) (*Pinned, error) {
	v, r := s.begin(), RangeRequest{Revision: max(0, revision)}
	defer s.mu.RUnlock()
	if err := v.checkRevision(&r); err != nil {
		return nil, err
	}
	revision = v.revisionOf(&r)
	//mutant:replace revision v.current kv-pin-at-the-current-revision
	v.compacted = revision // or the pin would also delay the trimming of older versions
	v.pin()
	return &Pinned{Current: v.current, view: v, revision: revision}, nil
}

// Scan is Store.Scan at the pinned revision. Without values it still reports their lengths.
func (p *Pinned) Scan(key, rangeEnd []byte, values bool, visit func(key []byte, v *Stored) bool) error {
	v := &p.view
	v.s.mu.RLock()
	defer v.s.mu.RUnlock()
	defer v.endPacing()
	if !p.startPacing() {
		return v.meter.err
	}
	//mutant:replace p.revision p.Current kv-pinned-scan-at-the-current-revision
	v.scanStored(key, rangeEnd, p.revision, values, visit)
	return cmp.Or(v.err, v.meter.err)
}

// Count counts the keys of a range at the pinned revision.
func (p *Pinned) Count(key, rangeEnd []byte) (int64, error) {
	v := &p.view
	v.s.mu.RLock()
	defer v.s.mu.RUnlock()
	defer v.endPacing()
	if !p.startPacing() {
		return 0, v.meter.err
	}
	//mutant:replace p.revision p.Current kv-pinned-count-at-the-current-revision
	n := v.count(key, rangeEnd, p.revision)
	return n, cmp.Or(v.err, v.meter.err)
}

// startPacing reports false if the call is canceled.
func (p *Pinned) startPacing() bool {
	o := private.OptionOf[capability.Pacing](&p.pacing)
	p.view.meter = meter{ctx: o.Call}
	p.view.pacer = pacer{sends: o.Sends}
	return !o.IsLong || p.view.awaitTurn()
}

// Close releases the revision. Several goroutines may call it, but no read may be in progress or follow.
func (p *Pinned) Close() { p.closing.Do(p.view.unpin) }
