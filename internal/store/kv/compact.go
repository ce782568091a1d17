package kv

import "fmt"

// A compaction takes effect logically at once: from then on, every member rejects reads of older revisions. The
// obsolete versions are freed later and incrementally (trim.go). Only Size shows that progress.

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
	return s.backend.failed()
}
