package kv

import "fmt"

// A compaction takes effect at once, by its revision alone: from then on, every member rejects older revisions.
// What the compaction makes superfluous is freed later, a little with each batch that is applied and with each
// call of Trim. How far that has come shows only in Size.

// change is an entry of the change log: the chain that got a version at a revision.
type change struct {
	revision int64
	chain    *chain
}

// changeLog has the changes since the last compaction, in order. With it trim finds what to free without searching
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
	// trimPerBatch is how much Apply trims at least with each batch, and how much Trim does: about 100 us.
	trimPerBatch = 1024
	// versionsPerStep is how many versions of one key are dropped in a step. A key may have millions.
	versionsPerStep = 8
)

// Trim frees a part of what compactions have made superfluous, and reports whether there is more. Otherwise that
// would wait for the next commands. It holds the lock for about 100 us. Leave others some time between two calls.
func (s *Store) Trim() (more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.disk != nil {
		return s.trimOwed()
	}
	return s.trim(trimPerBatch)
}

// trim frees, in about n steps, what the last compaction made superfluous and no read in progress still needs. It
// reports whether there is more.
//
// Every change up to the floor is handled twice. First its chain is cut to what a read at the floor sees. Then, if
// the change is older than the floor, it leaves the log. If it was a delete, its tombstone goes too, which by then
// is the oldest version of its chain. A tombstone exactly at the floor stays, because a watch from there still
// reports it.
func (s *Store) trim(n int) (more bool) {
	defer s.glance.take(&s.state)
	floor := s.pins.floor(s.compacted)
	log := &s.changes
	for n > 0 && log.trimmed < log.len {
		c := log.at(log.trimmed)
		if c.revision > floor {
			break
		}
		enough := versionsPerStep * n
		freed, versions := c.chain.trim(floor, enough)
		s.bytes -= freed
		if versions < enough {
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

// dropTombstone drops the change's version if it is a tombstone, and the chain with its last version.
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

// Raise adds so much to the current revision, and everything before counts as compacted. It is for clients that
// know another store, and may have seen revisions up to there: they cannot mistake what happens from now on for
// what they know. It is called before anything else uses the store.
func (s *Store) Raise(by int64) error {
	if by < 0 || by > numberMax-s.current {
		return fmt.Errorf("kv: cannot bump revision %d by %d: the amount must be between 0 and %d",
			s.current, by, numberMax-s.current)
	}
	if by > 0 {
		s.current += by
		s.compacted = s.current
		if err := s.settle(nil); err != nil {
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
