package watch

import (
	"iter"
	"maps"
	"slices"
)

// etcd's Go client resumes a watcher after the revision of its last progress notification. If that revision were too
// new, the watcher would lose events. If it were older than the watcher's start or its last event, the watcher would
// get events from before its start, or get them twice.

// progressRequestsMax bounds the pending progress requests. Further ones are merged into the last.
const progressRequestsMax = 64

// AskProgress requests a progress notification for AllWatchers. Next returns it as soon as all watchers have received
// everything up to the store's current revision. As in etcd, there is no response if the stream has no watcher, or if
// one starts at a future revision.
func (s *Stream) AskProgress() {
	//mutant:later progress-revision-ahead-of-the-hub
	revision, _ := s.hub.history.Revision()
	s.hub.Advance() // the stream is not woken when the hub reaches a revision without events for it
	if len(s.progressRequests) == progressRequestsMax {
		s.progressRequests = s.progressRequests[:progressRequestsMax-1]
	}
	s.progressRequests = append(s.progressRequests, revision)
}

// Tick has Next send a progress notification to the synced watchers that want it and have received nothing since the
// last Tick.
func (s *Stream) Tick() { s.ticked = true }

// queueProgress serves a Tick or a progress request, and reports whether it did. All events that the stream has read
// must be sent.
func (s *Stream) queueProgress() bool {
	//mutant:replace s.parked.Len() 0 progress-passes-deferred-events
	requested := len(s.progressRequests) > 0 && s.unsynced.Len() == 0 && s.parked.Len() == 0
	ticked := s.ticked && !s.notifying
	if !ticked && !requested {
		return false
	}
	//mutant:replace s.syncedRevision() s.hub.published.Load() progress-at-the-hubs-revision
	revision := s.syncedRevision()
	switch {
	case ticked:
		s.ticked, s.notifying = false, true
		s.notifyIdle(revision)
	//mutant:replace s.newest s.cursor progress-behind-a-caught-up-watcher
	case revision < max(s.progressRequests[0], s.newest):
		return false
	default:
		s.progressRequests = s.progressRequests[1:]
		s.notifyAll(revision)
	}
	return true
}

// progressAwaitsLoads reports whether only deferred events delay a progress request, given that the synced watchers
// have read up to a revision. The stream must then read no further, or a busy watcher would always have some.
func (s *Stream) progressAwaitsLoads(revision int64) bool {
	return s.parked.Len() > 0 && s.unsynced.Len() == 0 && len(s.progressRequests) > 0 &&
		revision >= max(s.progressRequests[0], s.newest)
}

// syncedRevision returns the revision up to which the synced watchers have read everything. It also holds for those in
// s.evicted, because the cursor does not move while there are any.
func (s *Stream) syncedRevision() int64 {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if s.unread != 0 {
		//mutant:replace s.unread s.marked progress-passes-unread-events
		return s.unread - 1
	}
	return s.hub.notified
}

func (s *Stream) notifyIdle(revision int64) {
	for _, id := range slices.Sorted(maps.Keys(s.watchers)) { // sorted for determinism
		w := s.watchers[id]
		//mutant:replace w.next-1 w.start progress-behind-the-last-event
		reached := w.queued == nil && w.parked == nil && revision >= max(w.start, w.next-1)
		if w.progress && !w.responded && reached {
			s.notices = append(s.notices, notice{Response{ID: id, Revision: revision}, w})
		}
		w.responded = false
	}
}

func (s *Stream) notifyAll(revision int64) {
	if len(s.watchers) > 0 && !s.latestStart.IsAfter(revision, s.starts) {
		s.notices = append(s.notices, notice{Response: Response{ID: AllWatchers, Revision: revision}})
	}
}

func (s *Stream) starts(yield func(int64) bool) {
	for _, w := range s.watchers {
		if !yield(w.start) {
			return
		}
	}
}

// LatestStart is an upper bound on the start revisions of a stream's watchers. Without it, each progress request would
// visit all watchers. A watcher that is removed does not lower it.
type LatestStart struct{ bound int64 }

// Add records the start of a new watcher.
func (l *LatestStart) Add(start int64) { l.bound = max(l.bound, start) }

// IsAfter reports whether a watcher starts after a revision. It reads starts only if the bound is after it.
func (l *LatestStart) IsAfter(revision int64, starts iter.Seq[int64]) bool {
	if l.bound > revision {
		l.bound = 0
		for start := range starts {
			l.Add(start)
		}
	}
	return l.bound > revision
}
