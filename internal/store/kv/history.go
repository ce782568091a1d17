package kv

import (
	"cmp"
	"slices"
	"sort"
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
// which saves an on-disk store a read. A nil Previous selects all keys. It has the same restrictions as visit.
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
		v.events(eventQuery{key: key, end: end, from: from, to: to, compacted: v.compacted}, previous, visit)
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

// events calls visit with the changes that a query selects.
func (v *view) events(q eventQuery, previous Previous, visit func(*Event) bool) {
	q.to = min(q.to, v.current)
	if v.disk != nil {
		v.disk.events(v, q, previous, func(e *Event, _ int) bool { return visit(e) })
		return
	}
	changes := v.s.changes // a copy: the view's pin keeps later commands from trimming these changes
	if q.from == q.compacted && q.from <= q.to {
		if !v.compactedEvents(&changes, q, visit) {
			return
		}
		q.from++
	}
	v.loggedEvents(&changes, q, visit)
}

// search returns the index of the first change at or after a revision.
func (l *changeLog) search(revision int64) int {
	return sort.Search(l.len, func(i int) bool { return l.at(i).revision >= revision })
}

// skippedMin is how many consecutive changes of other keys loggedEvents skips before it first tries nextChange.
const skippedMin = 8

// loggedEvents is events for keys in memory. Once a run of other keys' changes is longer than the range has keys, it
// finds the end of the run in their chains. It estimates the number of keys by doubling.
func (v *view) loggedEvents(changes *changeLog, q eventQuery, visit func(*Event) bool) {
	var m position // of change i
	skipped, limit := 0, skippedMin
	for i, n := changes.search(q.from), 1; i < changes.len && changes.at(i).revision <= q.to; n++ {
		c := changes.at(i)
		if c.revision != m.mod {
			m = position{mod: c.revision}
		}
		skipped++
		if q.covers(c.chain.key) {
			e := c.chain.eventAt(m)
			if !visit(&e) {
				return
			}
			skipped = 0
		}
		i, m = i+1, m.next()
		if skipped >= limit {
			if next, ok := v.nextChange(q, m, limit); ok {
				i, m = changes.search(next.mod)+int(next.sub), next
			} else {
				limit *= 2
			}
		}
		if n%scanChunk == 0 {
			v.pause()
		}
	}
}

// nextChange returns the position of the query's first change at or after m, or else that of revision q.to+1. It
// returns false if the range has more than limit keys.
func (v *view) nextChange(q eventQuery, m position, limit int) (next position, ok bool) {
	next = position{mod: q.to + 1}
	v.chains(q.key, func(c *chain) bool {
		if !q.covers(c.key) {
			return false
		}
		if ver := c.versionAt(m); ver != nil && ver.before(next) {
			next = ver.position()
		}
		limit--
		return limit >= 0
	})
	return next, limit >= 0
}

// eventAt returns the event of the version at a position.
func (c *chain) eventAt(m position) Event {
	ver := c.versionAt(m)
	e := Event{Key: c.key, Now: ver.toVersion()}
	// A transaction can delete a key and recreate it. A put that creates the key has no previous version.
	if before := c.at(m.mod - 1); before != nil && ver.number != 1 {
		e.Before = before.toVersion()
	}
	return e
}

// compactedEvents is loggedEvents for the revision of the last compaction. Of each key that has changed at that
// revision, only the last version is left. The log may have these changes in any order: see makeChangeLog.
func (v *view) compactedEvents(changes *changeLog, q eventQuery, visit func(*Event) bool) bool {
	chains := map[*chain]struct{}{}
	for i, end := changes.search(q.compacted), changes.search(q.compacted+1); i < end; i++ {
		if c := changes.at(i).chain; q.covers(c.key) {
			chains[c] = struct{}{}
		}
	}
	type lastChange struct {
		key string
		*version
	}
	var all []lastChange
	for c := range chains {
		all = append(all, lastChange{c.key, c.newest(v.compacted)})
	}
	slices.SortFunc(all, func(a, b lastChange) int { return cmp.Compare(a.sub, b.sub) })
	for _, m := range all {
		if !visit(&Event{Key: m.key, Now: m.toVersion()}) {
			return false
		}
	}
	return true
}

// versionAt returns the first version at or after a position, or nil.
func (c *chain) versionAt(m position) *version {
	if c.latest.position() == m {
		return &c.latest
	}
	for v := range c.from(m) {
		return v
	}
	return nil
}

// toVersion converts the version to its exported form.
func (v *version) toVersion() Version {
	return Version{
		Value:          v.value[:len(v.value):len(v.value)],
		CreateRevision: v.create,
		ModRevision:    v.mod,
		Version:        v.number,
		Lease:          v.lease,
	}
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
