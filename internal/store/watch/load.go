package watch

import (
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/base/parallel"
	"github.com/balsa-raft/balsa/internal/base/semaphore"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// The hub adds an event to the tail even if its previous value is still on the disk. A load then reads that value once
// for all streams, without the hub's lock. Each watched range has its own queue of loads, so that a busy range does
// not delay a quiet one.

const (
	// loadersMax is how many loads of one range run at once.
	loadersMax = parallel.Reads
	// loadsMax bounds the first loaders of all ranges, and separately the others, which would otherwise take all slots.
	loadsMax = 2 * parallel.Reads
)

type loadState = int32

const (
	loadPending loadState = iota
	loadDone
	loadFailed // or it was skipped; the watchers read its events from the store
)

// valueLoad reads the previous values of some events. Until it is done, only watchers that do not want previous
// values may encode those events.
type valueLoad struct {
	state   atomic.Int32
	values  []kv.UnreadValue
	pin     *sharedPin
	waiters map[*Stream]struct{} // guarded by the hub's lock
}

// sharedPin keeps the values of one advance readable until its last user has finished.
type sharedPin struct {
	kv.PinnedValues
	users atomic.Int64
}

func (p *sharedPin) release() {
	if p.users.Add(-1) == 0 {
		p.Close()
	}
}

// loadQueue is the loads of a range. The hub's lock guards it.
type loadQueue struct {
	keys    keyRange
	fresh   []int // the events of Hub.fresh that have no load yet
	waiting []*valueLoad
	loaders int
}

// queueOf returns the queue of a range. The caller adds a load, or calls dropIfIdle.
func (h *Hub) queueOf(keys keyRange) *loadQueue {
	if h.queues[keys] == nil {
		h.queues[keys] = &loadQueue{keys: keys}
	}
	return h.queues[keys]
}

func (h *Hub) dropIfIdle(q *loadQueue) {
	if q.loaders == 0 {
		delete(h.queues, q.keys)
	}
}

// queueLoads starts the loads for the fresh events, which events holds in converted form.
func (h *Hub) queueLoads(events []Event, pin *sharedPin) {
	var queues []*loadQueue
	for i := range h.fresh {
		if keys := h.fresh[i].loadFor; keys != nil {
			q := h.queueOf(*keys)
			if q.fresh = append(q.fresh, i); len(q.fresh) == 1 {
				queues = append(queues, q)
			}
		}
	}
	for _, q := range queues {
		for part := range parallel.Split(q.fresh) {
			l := &valueLoad{pin: pin}
			for _, at := range part {
				e := &events[at]
				e.load = l
				l.values = append(l.values,
					kv.UnreadValue{Key: e.Key, Version: e.before, Length: h.fresh[at].unreadBytes})
			}
			h.enqueue(q, l)
		}
		q.fresh = nil
		h.dropIfIdle(q)
	}
}

// enqueue skips a load if the disk does not keep up with the writes. A range without a backlog has a higher limit.
func (h *Hub) enqueue(q *loadQueue, l *valueLoad) {
	isBacklogged := q.loaders == loadersMax
	if isBacklogged && h.loadingBytes > h.tail.max || h.loadingBytes > 2*h.tail.max {
		l.values, l.pin = nil, nil
		l.state.Store(loadFailed)
		return
	}
	h.loadingBytes += l.bytes()
	l.pin.users.Add(1)
	if isBacklogged {
		q.waiting = append(q.waiting, l)
		return
	}
	slots := h.extraLoads
	if q.loaders++; q.loaders == 1 {
		slots = h.firstLoads
	}
	h.background(func() {
		for l != nil {
			l = h.finishLoad(q, l, l.run(slots))
		}
	})
}

func (l *valueLoad) bytes() (n int) {
	for _, v := range l.values {
		n += eventBytes + len(v.Key) + v.Length
	}
	return n
}

func (l *valueLoad) run(slots semaphore.Semaphore) loadState {
	defer l.pin.release()
	slots.Acquire(nil)
	defer slots.Release()
	//mutant:false watch-failed-load-counts-as-done
	if err := l.pin.Read(l.values); err != nil {
		return loadFailed
	}
	return loadDone
}

// finishLoad wakes the streams that wait for a load, and returns the next one of its queue, or nil.
func (h *Hub) finishLoad(q *loadQueue, l *valueLoad, result loadState) (next *valueLoad) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.loadingBytes -= l.bytes()
	l.state.Store(result)
	for s := range l.waiters {
		s.mayResume.Store(true)
		//mutant:skip watch-load-wakes-no-stream
		s.signal()
	}
	l.values, l.pin, l.waiters = nil, nil, nil // otherwise one event would keep the values of all alive
	if len(q.waiting) == 0 {
		q.loaders, q.waiting = q.loaders-1, nil
		h.dropIfIdle(q)
		return nil
	}
	next, q.waiting = q.waiting[0], q.waiting[1:]
	return next
}

// subscribe returns the state of a load. If it is pending, the stream is woken when that changes.
func (s *Stream) subscribe(l *valueLoad) loadState {
	if state := l.state.Load(); state != loadPending {
		return state
	}
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	state := l.state.Load()
	if state == loadPending {
		if l.waiters == nil {
			l.waiters = map[*Stream]struct{}{}
		}
		l.waiters[s] = struct{}{}
	}
	return state
}
