package watch

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/kv"
)

// A revision is told as a whole, and one delete can have more previous values than memory has room for. So a stream
// takes a part of a budget for a large revision. If that can never be had, its watchers end as if the revision were
// compacted: clients know that they have missed something then, and read their keys anew.

// Budget is memory that streams share with others. It is safe for concurrent use, and never waits.
type Budget interface {
	// Take takes so many bytes, if they are there.
	Take(bytes int64) bool
	Give(bytes int64)
	// Room is how much there is while nobody has taken any.
	Room() int64
}

// SetBudget has streams take from the budget what large revisions need. It is called before there is a stream.
func (h *Hub) SetBudget(b Budget) { h.budget = b }

const (
	// unclaimedBytesMax is how much memory a stream takes without the budget. It claims claimBytes at a time.
	unclaimedBytesMax, claimBytes = 8 << 20, 1 << 20
	// copies is how often an event is in memory: as the store has it, encoded, and in a response.
	copies = 3
)

// memoryOf is about how much memory an event takes until so many watchers are told of it.
func memoryOf(e *kv.Event, watchers int) int {
	return copies*(eventBytes+len(e.Key)+len(e.Now.Value)+len(e.Before.Value)) + watchers*eventBytes
}

// claim makes sure that the stream may have so many bytes of events.
func (s *Stream) claim(bytes int) bool {
	lacking := int64(bytes-unclaimedBytesMax) - s.claimed
	if lacking <= 0 || s.hub.budget == nil {
		return true
	}
	lacking = max(lacking, claimBytes)
	if !s.hub.budget.Take(lacking) {
		return false
	}
	s.claimed += lacking
	return true
}

// release gives back what was claimed, if all events are told.
func (s *Stream) release() {
	if s.claimed > 0 && s.pending == 0 {
		s.hub.budget.Give(s.claimed)
		s.claimed = 0
	}
}

// Holds reports whether the stream has a part of the budget. Next gives that back, so it has to be called also while
// memory is short.
func (s *Stream) Holds() bool { return s.claimed > 0 }

// Stalled reports whether the last Next has found no room for what there is to tell. Then Wake may get no token, and
// the caller tries again after a while.
func (s *Stream) Stalled() bool { return s.stalled }

// shed is called with the event that there is no room for, after so many bytes. If others have most of the budget, the
// stream waits for them. Otherwise it ends the watchers that wait for the event: those that want previous values, if
// there are any. The others read its revision again.
func (s *Stream) shed(g *group, e *kv.Event, bytes int) {
	if s.stalled = int64(bytes) < s.hub.budget.Room()/2; s.stalled {
		return
	}
	var all []*watcher
	g.waitingFor(e, func(w *watcher) { all = append(all, w) })
	if slices.ContainsFunc(all, func(w *watcher) bool { return w.previous }) {
		all = slices.DeleteFunc(all, func(w *watcher) bool { return !w.previous })
	}
	slices.SortFunc(all, func(a, b *watcher) int { return cmp.Compare(a.id, b.id) })
	for _, w := range all {
		s.overtake(w, e.Now.ModRevision+1)
	}
}
