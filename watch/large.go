package watch

import (
	"cmp"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/kv"
)

// A stream charges a budget for the events that it has read and not sent. If the budget is short, it reads fewer
// revisions at a time. A revision is sent as a whole, so for a single one it waits. If that is larger than the budget,
// it reads it for some of its watchers at a time. A watcher whose own events can never fit ends as if the revision were
// compacted: clients know that they have missed something then, and read their keys again.

// Budget is memory that streams share with others. It is safe for concurrent use, and never waits.
type Budget interface {
	// Take takes so many bytes, if they are there.
	Take(bytes int64) bool
	Give(bytes int64)
	// Room is the total capacity, including what is taken.
	Room() int64
}

// SetBudget has streams charge the budget for their events. It is called before there is a stream.
func (h *Hub) SetBudget(b Budget) { h.budget = b }

// floors are limits in bytes that hold however small the budget is.
type floors struct {
	// unclaimed is what a stream takes for events without the budget. So the smallest events flow whatever the budget
	// holds, and cost no atomic operation.
	unclaimed int
	// When the budget is exhausted, a revision that takes at most small may come from a reserve that all streams share.
	small   int
	reserve int64
	tail    int64 // what the hub's tail may hold
	// shed is what the events of a watcher need at least before it is ended for them. With a smaller budget the watcher
	// is not to blame, and reading its keys again would not help.
	shed int64
}

var floorsDefault = floors{unclaimed: 4 << 10, small: 64 << 10, reserve: 4 << 20, tail: 256 << 10, shed: 8 << 20}

// claimStepBytes is the most that a stream claims ahead of its need.
const claimStepBytes = 1 << 20

// memoryOf is about how much memory an event of so many encoded bytes takes until it is sent. It is in the batch and in
// the events of one watcher, and its bytes are also in one response.
func memoryOf(key string, encoded int) int { return 2*eventBytes + len(key) + 2*encoded }

// claim makes sure that the stream may have so many bytes of events.
func (s *Stream) claim(bytes int) bool {
	lacking := int64(bytes-s.hub.floors.unclaimed) - s.claimed - s.borrowed
	if lacking <= 0 || s.hub.budget == nil {
		return true
	}
	lacking = max(lacking, min(s.claimed, claimStepBytes))
	if !s.hub.budget.Take(lacking) {
		return false
	}
	s.claimed += lacking
	s.hub.claimed.Add(lacking)
	return true
}

// claimFirst is claim for the first revision of a read, which may borrow from the reserve.
func (s *Stream) claimFirst(bytes int) bool {
	if fits := s.claim(bytes); fits || bytes > s.hub.floors.small {
		return fits
	}
	lacking := int64(bytes-s.hub.floors.unclaimed) - s.claimed - s.borrowed
	if s.hub.borrowed.Add(lacking) > s.hub.floors.reserve {
		s.hub.borrowed.Add(-lacking)
		return false
	}
	s.borrowed += lacking
	return true
}

// mayReadAhead reports whether a stream that has so many bytes of events may read another revision. Clients that do
// not read keep what was read ahead for them, and would otherwise leave nothing for the others.
func (s *Stream) mayReadAhead(bytes int) bool {
	return bytes <= s.hub.floors.unclaimed || s.hub.budget == nil || s.hub.claimed.Load() < s.hub.budget.Room()/4
}

// release frees the batch and returns what was claimed, if all events are sent.
func (s *Stream) release() {
	if s.pending > 0 {
		return
	}
	s.batch = batch{}
	if s.borrowed > 0 {
		s.hub.borrowed.Add(-s.borrowed)
		s.borrowed = 0
	}
	if s.claimed > 0 {
		s.hub.budget.Give(s.claimed)
		s.hub.claimed.Add(-s.claimed)
		s.claimed = 0
	}
}

// Holds reports whether the stream has a part of the budget. Next gives that back, so it has to be called also while
// memory is short.
func (s *Stream) Holds() bool { return s.claimed > 0 }

// Stalled reports whether the last Next found no memory for the pending events. Then Wake may get no token, and
// the caller tries again after a while.
func (s *Stream) Stalled() bool { return s.unreadable || s.current.needs > 0 || s.late.needs > 0 }

// plan prepares the next read of a group whose next revision is in the store, and has not fit. It finds out how much
// memory to wait for, so that a waiting stream does not read the revision again and again.
func (s *Stream) plan(g *group) error {
	g.resume()
	most := int(max(s.hub.budget.Room(), s.hub.floors.shed))
	total, each, err := s.measure(g, most)
	if err != nil {
		return err
	}
	if total <= most {
		g.needs = total
		return nil
	}
	all := slices.SortedFunc(maps.Keys(each), func(a, b *watcher) int { return cmp.Compare(a.id, b.id) })
	if slices.ContainsFunc(all, func(w *watcher) bool { return each[w] > most }) {
		for _, w := range all {
			if each[w] > most {
				s.overtake(w, g.at+1)
			}
		}
		return nil // the revision may fit for the others
	}
	for _, w := range all {
		if g.needs > 0 && g.needs+each[w] > most/2 {
			g.skip(w)
		} else {
			g.needs += each[w]
		}
	}
	return nil
}

// measure returns how much memory a group's next revision takes, for all watchers together and for each alone. It stops
// counting for a watcher beyond most.
func (s *Stream) measure(g *group, most int) (total int, each map[*watcher]int, err error) {
	defer g.resume()
	each = map[*watcher]int{}
	err = s.events(g, g.at, func(e *kv.Event) bool {
		plain, full, largest := memoryOf(e.Key, encodedBytes(e, false)), memoryOf(e.Key, encodedBytes(e, true)), 0
		g.waitingFor(e.Key, g.at, e.Now.Version == 0, func(w *watcher) {
			bytes := plain
			if w.previous {
				bytes = full
			}
			if each[w] += bytes; each[w] > most {
				g.skip(w) // or the store would read all its previous values
			}
			largest = max(largest, bytes)
		})
		total += largest
		return len(g.deferred) < g.ranges.len
	})
	return total, each, err
}

// skip leaves a watcher out of the group's reads, until resume.
func (g *group) skip(w *watcher) {
	w.deferred = true
	g.deferred = append(g.deferred, w)
}

// resume has the next read include all watchers again, and wait for nothing.
func (g *group) resume() {
	for _, w := range g.deferred {
		w.deferred = false
	}
	g.deferred, g.needs = nil, 0
}
