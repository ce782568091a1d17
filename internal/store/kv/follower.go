package kv

import (
	"bytes"
	"cmp"
	"fmt"
)

// Follower is a cursor that reads new changes as they are applied. Changes that it has not read survive compactions.
// Only one goroutine at a time may use it.
type Follower interface {
	// Next calls visit with the changes since the last call, as Store.EventsIn does, and returns the store's
	// revision. A nil visit skips the changes, at no cost.
	//
	// Next fails with ErrCompacted if the store was restored from a snapshot that does not have all of the changes, or
	// has started a new history. It still returns the revision, and the next call continues from there.
	Next(previous Previous, visit func(*Event)) (revision int64, err error)
	// NextLazily is Next, but reads no previous value from the disk. unread is the length of a value that the event
	// lacks for that reason. If there is one, values can read it, and the caller must close values.
	NextLazily(previous Previous, visit func(e *Event, unread int)) (revision int64, values PinnedValues, err error)
}

// PinnedValues reads values that no compaction or restore removes until it is closed.
type PinnedValues interface {
	// Read fills in the Value of each version. It is safe for concurrent use.
	Read(values []UnreadValue) error
	Close()
}

// UnreadValue is a version of a key that lacks its value.
type UnreadValue struct {
	Key     string
	Version *Version
	Length  int
}

// follower implements Follower. It pins its revision, so that trim does not free unread changes.
type follower struct {
	s  *Store
	at int64 // the revision up to which it has read

	// The store's values when it was at that revision.
	restores   int
	newHistory NewHistoryStatus
}

// Follow returns a Follower that starts after the store's current revision.
func (s *Store) Follow() Follower {
	v := s.begin()
	defer v.end()
	s.pins.add(v.current)
	return &follower{s, v.current, s.restores, s.NewHistoryStatus()}
}

func (f *follower) Next(previous Previous, visit func(*Event)) (int64, error) {
	if visit == nil {
		return f.advance(nil)
	}
	return f.advance(func(v *view, q eventQuery) {
		v.backend.events(v, q, previous, func(e *Event, _ int) bool { visit(e); return true })
	})
}

func (f *follower) NextLazily(previous Previous, visit func(e *Event, unread int)) (
	revision int64, values PinnedValues, err error) {
	revision, err = f.advance(func(v *view, q eventQuery) {
		q.isLazy = true
		var pinned PinnedValues // if the visitor captured values, even a call without changes would allocate
		v.backend.events(v, q, previous, func(e *Event, unread int) bool {
			if unread > 0 && pinned == nil {
				//mutant:replace f.at v.current kv-unread-values-pinned-too-late
				pinned = pinValues(v, f.at)
			}
			visit(e, unread)
			return true
		})
		values = pinned
	})
	return revision, values, err
}

// advance moves to the store's revision. Unless read is nil, it first calls read for the changes up to there.
func (f *follower) advance(read func(*view, eventQuery)) (int64, error) {
	if current, _ := f.s.Revision(); current == f.at { // without the lock, for which it could wait behind Apply
		return f.at, nil
	}
	v := f.s.begin()
	defer v.end()
	var err error
	unread := eventQuery{from: f.at + 1, to: v.current, compacted: -1}
	restores, newHistory := f.s.restores, f.s.NewHistoryStatus() // before read releases the lock
	switch {
	case read == nil:
	//mutant:false watch-outlives-its-history
	case newHistory != f.newHistory: // a watcher may have seen writes that are lost
		err = ErrCompacted
	case restores == f.restores:
		read(&v, unread)
	case f.at+1 < v.compacted:
		err = ErrCompacted
	default:
		unread.compacted = v.compacted
		read(&v, unread)
	}
	f.s.pins.add(v.current)
	f.s.pins.remove(f.at)
	f.at, f.restores, f.newHistory = v.current, restores, newHistory
	v.backend.backlog.followed.Store(f.at)
	return f.at, cmp.Or(err, v.err)
}

// pinnedValues implements PinnedValues.
type pinnedValues struct{ view view }

// pinValues pins the versions of a view's disk that are visible from a revision on. That revision is already pinned.
func pinValues(v *view, revision int64) *pinnedValues {
	p := &pinnedValues{view{s: v.s, backend: v.backend, revisions: revisions{v.current, revision}}}
	p.view.pin()
	return p
}

func (p *pinnedValues) Close() { p.view.unpin() }

// Read takes no lock of the store. The versions are written, or they would have been in the tail.
func (p *pinnedValues) Read(values []UnreadValue) error {
	if !p.view.held || p.view.backend.closing.Load() {
		return errClosed
	}
	err := readFrom(p.view.backend.disk, func(r DiskReader) error {
		for _, v := range values {
			found, _, err := r.Find(v.Key, v.Version.ModRevision, true)
			if err != nil {
				return err
			}
			if found.ModRevision != v.Version.ModRevision || len(found.Value) != v.Length {
				return fmt.Errorf("key %.100q lacks its version of revision %d", v.Key, v.Version.ModRevision)
			}
			v.Version.Value = bytes.Clone(found.Value)
		}
		return nil
	})
	if err != nil {
		return p.view.backend.failRead(err)
	}
	return nil
}
