package kv

import (
	"cmp"
	"context"
	"sync"
)

// Pinned reads one revision over several calls, even if the store is compacted or restored meanwhile. Until it is
// closed, Trim keeps the versions that it sees, and DurableStore.Close waits. One goroutine at a time may read.
type Pinned struct {
	Current int64  // the store's revision at the time of Pin
	Pacing  Pacing // of the next read

	view     view // pinned, and without the lock
	revision int64
	closing  sync.Once
}

// Pacing makes the reads of a Pinned wait for scan slots. The zero value never waits.
type Pacing struct {
	Call context.Context // has the call's budget.Account
	// IsLong makes the next read start with a wait. Otherwise its first keys are free.
	IsLong bool
	// Sends is as in fair.Scan.
	Sends bool
}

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

// Scan calls visit with the keys of a range at the pinned revision, in order, until visit returns false. Without values
// it still reports their lengths. It copies nothing: the key and the version are valid until visit returns. The store's
// lock may be held meanwhile, so visit must be quick, and must not call the store.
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
	p.view.meter = meter{ctx: p.Pacing.Call}
	p.view.pacer = pacer{sends: p.Pacing.Sends}
	return !p.Pacing.IsLong || p.view.awaitTurn()
}

// Close releases the revision. Several goroutines may call it, but no read may be in progress or follow.
func (p *Pinned) Close() { p.closing.Do(p.view.unpin) }
