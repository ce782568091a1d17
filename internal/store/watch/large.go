package watch

import "github.com/balsa-raft/balsa/internal/base/semaphore"

// A stream charges a memory budget for the events that it has read and not sent. If the budget is low, it reads fewer
// revisions at a time. A revision is sent whole, so the stream waits until at least one fits. A watcher whose own
// events can never fit is cancelled as if the revision were compacted: its client then knows that it has missed events,
// and reads its keys again.

// Budget is a memory budget that streams share with other users. It is safe for concurrent use, and never blocks.
type Budget interface {
	EventBudget
	// Capacity includes what is taken.
	Capacity() int64
}

// EventBudget is the part of a Budget that a stream charges.
type EventBudget interface {
	// Take reserves the bytes if they are available, and reports whether it did. Give releases them.
	Take(bytes int64) bool
	Give(bytes int64)
}

// ChargeTo makes a new stream take the hub's budget through another one, which knows the stream's client.
func (s *Stream) ChargeTo(b EventBudget) { s.charged = b }

// SetBudget sets the budget that streams charge for their events. Call it before the first stream is created.
func (h *Hub) SetBudget(b Budget) {
	if h.budget = b; b != nil {
		h.readers = semaphore.New(int(min(max(b.Capacity()/readerBytes, readersMin), readersMax)))
	}
}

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

// account is the part of the budget that a stream, or a read for an unsynced watcher, holds.
type account struct {
	hub      *Hub
	charged  EventBudget // nil: the hub's budget
	claimed  int64       // bytes taken from the hub's budget
	borrowed int64       // bytes taken from its reserve
	retained int         // the memory of the batches with deferred events
}

func (a *account) budget() EventBudget {
	if a.charged != nil {
		return a.charged
	}
	return a.hub.budget
}

// shortfall returns how much is missing for a batch of the given size. It is negative if the account has more.
func (a *account) shortfall(bytes int) int64 {
	return int64(a.retained+bytes-a.hub.floors.unclaimed) - a.claimed - a.borrowed
}

// claim reserves budget until the stream may hold the given total of bytes, and reports whether it succeeded.
func (a *account) claim(bytes int) bool {
	shortfall := a.shortfall(bytes)
	if shortfall <= 0 || a.hub.budget == nil {
		return true
	}
	shortfall = max(shortfall, min(a.claimed, claimStepBytes))
	if !a.budget().Take(shortfall) {
		return false
	}
	a.claimed += shortfall
	a.hub.claimed.Add(shortfall)
	return true
}

// claimFirst is claim for the first revision of a read, which may borrow from the reserve.
func (a *account) claimFirst(bytes int) bool {
	if fits := a.claim(bytes); fits || bytes > a.hub.floors.small {
		return fits
	}
	shortfall := a.shortfall(bytes)
	if a.hub.borrowed.Add(shortfall) > a.hub.floors.reserve {
		a.hub.borrowed.Add(-shortfall)
		return false
	}
	a.borrowed += shortfall
	return true
}

// mayReadAhead reports whether a stream that holds the given bytes of events may read another revision. Clients that do
// not read retain their read-ahead, and would otherwise exhaust the budget for the others.
func (a *account) mayReadAhead(bytes int) bool {
	return bytes <= a.hub.floors.unclaimed || a.hub.budget == nil || a.hub.claimed.Load() < a.hub.budget.Capacity()/4
}

// release returns what the retained batches do not need.
func (a *account) release() {
	if n := min(a.borrowed, -a.shortfall(0)); n > 0 {
		a.hub.borrowed.Add(-n)
		a.borrowed -= n
	}
	if n := min(a.claimed, -a.shortfall(0)); n > 0 {
		a.budget().Give(n)
		a.hub.claimed.Add(-n)
		a.claimed -= n
	}
}

// freeBatch frees the batch and its memory, if all events are sent.
func (s *Stream) freeBatch() {
	if s.pending == 0 {
		s.batch = batch{}
		s.release()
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
func (h *Hub) neverFits(bytes int) bool {
	return int64(bytes) > max(h.budget.Capacity(), h.floors.shed)
}
