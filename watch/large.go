package watch

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/kv"
)

// A revision is told as a whole, and one delete can have more previous values than memory has room for. So a stream
// takes a part of a budget for a large revision. Without that part its watchers end as if the revision were compacted:
// clients know that they have missed something then, and read their keys anew.

// Budget is memory that streams share with others. It is safe for concurrent use, and never waits.
type Budget interface {
	// Take takes so many bytes, if they are there.
	Take(bytes int64) bool
	Give(bytes int64)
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

// shed ends the watchers of a group that wait for an event for which there is no room. The others read its revision
// again.
func (s *Stream) shed(g *group, e *kv.Event) {
	var all []*watcher
	g.ranges.visit(e.Key, func(w *watcher) {
		if e.Now.ModRevision >= w.next {
			all = append(all, w)
		}
	})
	slices.SortFunc(all, func(a, b *watcher) int { return cmp.Compare(a.id, b.id) })
	for _, w := range all {
		s.overtake(w, e.Now.ModRevision+1)
	}
}
