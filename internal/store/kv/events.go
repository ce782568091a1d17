package kv

import (
	"strings"

	"github.com/balsa-raft/balsa/internal/store/keyvalue"
)

// Event is one change of a key, as watchers receive it. Its values belong to the store and must not be
// changed.
//
// Now is the version that the change created. For a delete it has only a ModRevision. Before is the version at the
// previous revision, unless a compaction has discarded it. Its Version is 0 if there is none, as for a put that creates
// the key.
type Event struct {
	Key         string
	Now, Before Version
}

// Version is one version of a key.
type Version = keyvalue.Version

// Previous reports whether the caller needs the previous value of a key. For other keys Event.Before may have no value,
// which saves a disk read. A nil Previous selects all keys. It has the same restrictions as visit.
type Previous func(key string) bool

func (p Previous) wants(key string) bool { return p == nil || p(key) }

// EventsIn calls visit with the changes of the keys [key, end) in the revisions [from, to], in the order in which they
// were made, until visit returns false. An empty end means no upper bound. Concurrent commands do not affect the
// result. Future revisions have no changes.
//
// It reads either the keys of the range or the changes of all keys, whichever is less. Some events of other keys may be
// visited too, so that the caller can stop a long read. They may have only Key and Now.ModRevision.
//
// If from is older than the last compaction, EventsIn fails with ErrCompacted before it calls visit. At the compaction
// revision itself, only the last change of each key remains. The store's lock may be held while visit runs, so visit
// must be quick, and must not call the store.
func (s *Store) EventsIn(key, end string, from, to int64, previous Previous, visit func(*Event) bool) error {
	v := s.begin()
	defer v.end()
	if from < v.compacted {
		return ErrCompacted
	}
	if end == "" || key < end {
		q := eventQuery{key: key, end: end, from: from, to: min(to, v.current), compacted: v.compacted}
		v.backend.events(&v, q, previous, func(e *Event, _ int) bool { return visit(e) })
	}
	return v.err
}

// eventQuery selects the changes of the keys [key, end) in the revisions [from, to].
type eventQuery struct {
	key, end string
	from, to int64
	// compacted is at most from. At that revision, a compaction may have left only some of the changes.
	compacted int64
	isLazy    bool // previous values that are only on the disk stay unread
}

func (q *eventQuery) covers(key string) bool { return key >= q.key && (q.end == "" || key < q.end) }

func (q *eventQuery) isSingleKey() bool {
	key, ok := strings.CutSuffix(q.end, "\x00")
	return ok && key == q.key
}

// Notify registers c for a non-blocking send after each batch of commands and each Restore, when there may be new
// changes to read.
func (s *Store) Notify(c chan<- struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listeners = append(s.listeners, c)
}

// notify signals each listener. The caller holds the lock.
func (s *Store) notify() {
	for _, c := range s.listeners {
		select {
		case c <- struct{}{}:
		default: // a notification is already pending
		}
	}
}
