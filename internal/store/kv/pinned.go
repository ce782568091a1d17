package kv

import (
	"cmp"
	"context"
	"sync"
)

// Pinned is a read transaction that spans several calls, and holds no lock between them. All its reads see one
// revision, even if the store is compacted or restored meanwhile. That has a cost until Close: Trim keeps all versions
// from that revision on, the disk that a Restore has replaced keeps its files, and Store.Close waits.
//
// For example, a server streams a large range in pages:
//
//	p, err := s.Pin(0)
//	...
//	defer p.Close()
//	err = p.Scan(from, end, true, addToPage) // for each page, from the key after the last one
//
// A compaction between two pages would fail the next Store.Range at that revision, but not the next Scan.
//
// One goroutine at a time may read.
type Pinned struct {
	Current int64  // the store's revision at the time of Pin
	Pacing  Pacing // of the next read; the caller may change it between reads

	view     view      // pinned at revision until Close; it holds the store's lock only during a read
	revision int64     // at which all reads are served; at most Current
	closing  sync.Once // unpins view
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
// it still reports their lengths. It copies nothing: the key and the version are valid until visit returns. A disk
// reader is open meanwhile, so visit must be quick, and must not call the store.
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
