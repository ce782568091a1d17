package watch

// A stream charges a memory budget for the events that it has read and not sent. If the budget is low, it reads fewer
// revisions at a time. A revision is sent whole, so the stream waits until at least one fits. A watcher whose own
// events can never fit is cancelled as if the revision were compacted: its client then knows that it has missed events,
// and reads its keys again.

// Budget is a memory budget that streams share with other users. It is safe for concurrent use, and never blocks.
type Budget interface {
	// Take reserves the bytes if they are available, and reports whether it did. Give releases them.
	Take(bytes int64) bool
	Give(bytes int64)
	// Room is the total capacity, including what is taken.
	Room() int64
}

// SetBudget sets the budget that streams charge for their events. Call it before the first stream is created.
func (h *Hub) SetBudget(b Budget) { h.budget = b }

// floors are minimum allowances in bytes, which apply however small the budget is.
type floors struct {
	// unclaimed is how much a stream may use without charging the budget. So the smallest events are delivered even if
	// the budget is exhausted, and cost no atomic operation.
	unclaimed int
	// When the budget is exhausted, a revision of at most small bytes may borrow from a reserve that all streams share.
	small   int
	reserve int64
	tail    int64 // the minimum limit of the hub's tail
	// shed is the minimum size of a watcher's events at which it is cancelled. Below that, the cause is a small budget
	// and not the watcher, and reading its keys again would not help.
	shed int64
}

var floorsDefault = floors{unclaimed: 4 << 10, small: 64 << 10, reserve: 4 << 20, tail: 256 << 10, shed: 8 << 20}

// claimStepBytes is the most that a stream claims ahead of its need.
const claimStepBytes = 1 << 20

// memoryOf estimates the memory that an event of the given encoded size uses until it is sent. It is in the batch and
// in the events of one watcher, and its bytes are also in one response.
func memoryOf(key string, encoded int) int { return 2*eventBytes + len(key) + 2*encoded }

// claim reserves budget until the stream may hold the given total of bytes, and reports whether it succeeded.
func (s *Stream) claim(bytes int) bool {
	shortfall := int64(bytes-s.hub.floors.unclaimed) - s.claimed - s.borrowed
	if shortfall <= 0 || s.hub.budget == nil {
		return true
	}
	shortfall = max(shortfall, min(s.claimed, claimStepBytes))
	if !s.hub.budget.Take(shortfall) {
		return false
	}
	s.claimed += shortfall
	s.hub.claimed.Add(shortfall)
	return true
}

// claimFirst is claim for the first revision of a read, which may borrow from the reserve.
func (s *Stream) claimFirst(bytes int) bool {
	if fits := s.claim(bytes); fits || bytes > s.hub.floors.small {
		return fits
	}
	shortfall := int64(bytes-s.hub.floors.unclaimed) - s.claimed - s.borrowed
	if s.hub.borrowed.Add(shortfall) > s.hub.floors.reserve {
		s.hub.borrowed.Add(-shortfall)
		return false
	}
	s.borrowed += shortfall
	return true
}

// mayReadAhead reports whether a stream that holds the given bytes of events may read another revision. Clients that do
// not read retain their read-ahead, and would otherwise exhaust the budget for the others.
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

// Holds reports whether the stream holds a part of the budget. Only progress through Next releases it, so keep calling
// Next while memory is low.
func (s *Stream) Holds() bool { return s.claimed > 0 }

// Stalled reports whether the last Next found no memory for the pending events. Wake may then not be signaled, so the
// caller must retry after a delay.
func (s *Stream) Stalled() bool { return s.unreadable || s.needs > 0 || s.waiting > 0 }

// setNeeds records how much memory an unsynced watcher waits for; 0 ends the wait.
func (s *Stream) setNeeds(w *watcher, bytes int) {
	if w.needs > 0 {
		s.waiting--
	}
	if bytes > 0 {
		s.waiting++
	}
	w.needs = bytes
}

// neverFits reports whether one watcher's events of a revision take too much memory to wait for.
func (h *Hub) neverFits(bytes int) bool { return int64(bytes) > max(h.budget.Room(), h.floors.shed) }
