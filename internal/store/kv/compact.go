package kv

import "fmt"

// A compaction takes effect logically at once: from then on, every member rejects reads of older revisions. The
// obsolete versions are freed later and incrementally, with each applied batch and each call of Trim. Only Size shows
// that progress.

// change is an entry of the change log: the chain that got a version at a revision.
type change struct {
	revision int64
	chain    *chain
}

// changeLog holds the changes since the last compaction, in order. It lets trim find obsolete versions without scanning
// all keys.
type changeLog struct {
	blocks  [][]change // all are full except the last; the first head entries of the first are gone
	head    int
	len     int
	trimmed int // how many changes, from the front, have had their chains trimmed; see trim
}

const changesPerBlock = 4096

// newChangeLog returns a log of n empty changes.
func newChangeLog(n int) changeLog {
	l := changeLog{len: n}
	for ; n > 0; n -= changesPerBlock {
		l.blocks = append(l.blocks, make([]change, min(n, changesPerBlock), changesPerBlock))
	}
	return l
}

func (l *changeLog) push(c change) {
	last := len(l.blocks) - 1
	if last < 0 || len(l.blocks[last]) == changesPerBlock {
		l.blocks = append(l.blocks, make([]change, 0, changesPerBlock))
		last++
	}
	l.blocks[last] = append(l.blocks[last], c)
	l.len++
}

func (l *changeLog) at(i int) change {
	i += l.head
	return l.blocks[i/changesPerBlock][i%changesPerBlock]
}

// set sets a change in a log from which nothing has been popped.
func (l *changeLog) set(i int, c change) { l.blocks[i/changesPerBlock][i%changesPerBlock] = c }

func (l *changeLog) pop() {
	l.len--
	l.trimmed--
	l.blocks[0][l.head] = change{}
	if l.head++; l.head == changesPerBlock {
		l.blocks, l.head = l.blocks[1:], 0
	}
}

// compact applies a CompactRequest.
func (s *Store) compact(r *CompactRequest) (*CompactResponse, error) {
	switch {
	case r.Revision <= s.compacted:
		return nil, ErrCompacted
	case r.Revision > s.current:
		return nil, ErrFutureRevision
	}
	s.compacted = r.Revision
	return &CompactResponse{Revision: s.current}, nil
}

const (
	// trimPerBatch is the number of trim steps per call of Trim, and the minimum per applied batch: about 100 us.
	trimPerBatch = 1024
	// versionsPerStep is how many versions of one key are dropped in a step. A key may have millions.
	versionsPerStep = 8
)

// Trim frees some of the versions that compactions have made obsolete, and reports whether more remain. Without it they
// are freed only as further commands are applied. It holds the lock for about 100 us, so pause between calls.
func (s *Store) Trim() (more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.disk != nil {
		return s.trimOwed()
	}
	return s.trim(trimPerBatch)
}

// TrimTo is Trim for a caller that waits: it reports whether all versions that a compaction at the revision has made
// obsolete are freed. A read in progress that needs some of them delays that.
func (s *Store) TrimTo(revision int64) (done bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.disk != nil {
		s.trimDisk(trimOwedMax)
		return s.disk.debt.reached >= revision
	}
	//mutant:replace s.pins.floor(s.compacted) s.compacted kv-trim-done-despite-a-read
	floor := s.pins.floor(s.compacted)
	return !s.trimUpTo(floor, trimPerBatch) && floor >= revision
}

// trim frees, in about n steps, versions that the last compaction made obsolete and that no read in progress still
// needs. It reports whether more remain.
func (s *Store) trim(n int) (more bool) { return s.trimUpTo(s.pins.floor(s.compacted), n) }

// trimUpTo is trim for a caller that needs to know the floor, which rises whenever a read ends.
//
// Every change up to the floor is handled twice. First its chain is cut to what a read at the floor sees. Then, if the
// change is older than the floor, it is removed from the log. For a delete, the tombstone is removed too; by then it is
// the oldest version of its chain. A tombstone exactly at the floor stays, because a watch from that revision still
// reports it.
func (s *Store) trimUpTo(floor int64, n int) (more bool) {
	defer s.gauges.update(&s.state)
	log := &s.changes
	for n > 0 && log.trimmed < log.len {
		c := log.at(log.trimmed)
		if c.revision > floor {
			break
		}
		limit := versionsPerStep * n
		freed, versions := c.chain.trim(floor, limit)
		s.bytes -= freed
		if versions < limit {
			log.trimmed++
		}
		n -= 1 + versions/versionsPerStep
	}
	for ; n > 0 && log.trimmed > 0; n-- {
		c := log.at(0)
		if c.revision >= floor {
			break
		}
		s.dropTombstone(c)
		log.pop()
	}
	return n <= 0
}

// dropTombstone drops the change's version if it is a tombstone. If that was the chain's last version, it removes the
// chain too.
func (s *Store) dropTombstone(c change) {
	v := c.chain.oldest()
	if !v.tombstone() || v.mod != c.revision {
		return
	}
	if v != &c.chain.latest {
		s.bytes -= c.chain.older.dropFirst(1)
		return
	}
	s.bytes -= v.bytes() + chainBytes + int64(len(c.chain.key))
	s.keys.remove(c.chain)
	// The log may still have a later change to this chain, of the same revision. By the time that is handled, the
	// key may have a new chain, which must not be removed. Without a version, this chain does not match the change.
	c.chain.latest = version{}
}

// Raise bumps the current revision by the given amount, and marks all earlier revisions as compacted. Clients that have
// seen those revisions in another store then cannot confuse new changes with the ones they know. Call it before
// anything else uses the store.
func (s *Store) Raise(by int64) error { return s.raise(by, by > 0) }

// raise is Raise. Without compacts, by is zero.
func (s *Store) raise(by int64, compacts bool) error {
	if by < 0 || by > numberMax-s.current {
		return fmt.Errorf("kv: cannot bump revision %d by %d: the amount must be between 0 and %d",
			s.current, by, numberMax-s.current)
	}
	if compacts {
		s.current += by
		s.compacted = s.current
		if err := s.commitOffline(nil); err != nil {
			return err
		}
		for s.Trim() {
		}
	}
	if s.disk != nil {
		return s.disk.failed()
	}
	return nil
}
