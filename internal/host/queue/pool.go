package queue

import (
	"slices"
	"sync"
)

// Pool is a worker pool for calls that may block indefinitely, such as those of state machines. Work is added to a
// FIFO, one per group, which one worker at a time serves in order. So a blocked call stalls only its own FIFO.
//
// An idle pool has one worker. If all workers are busy and another FIFO has work, the pool spawns one more, up to a
// limit. That worker exits when it finds no work.
type Pool[W any] struct {
	do    func(*W)      // runs one item
	spawn func()        // starts a worker; nil if the pool is driven by Step
	wake  chan struct{} // a token for each parked worker that is woken

	mu         sync.Mutex
	ready      []*FIFO[W] // ready[first:] have work and no worker
	first      int
	waiting    int   // items in all FIFOs
	spare      [][]W // empty slices, for reuse
	workers    int
	workersMax int
	parked     int  // workers that wait on wake
	starting   bool // a worker was spawned or woken, and has not looked for work yet
}

// FIFO is a queue of work that runs in order. The zero value is empty. Pool.mu guards it. It is in one of three states:
//
//	idle     no work, and not scheduled
//	ready    in Pool.ready, where it waits for a worker
//	served   one worker has taken its work, and further work collects meanwhile
//
// When the worker is done, the FIFO is idle again, or goes to the end of Pool.ready, so that a busy group starves no
// other.
type FIFO[W any] struct {
	work      []W
	scheduled bool // it is in ready, or a worker is serving it
	finishing bool // its remaining work does not wait for a free worker: see Finish
}

const (
	parkedMax = 1 // how many idle workers a pool keeps
	sparesMax = 8 // how many empty slices it keeps
)

// NewPool returns a pool of up to workersMax workers that call do for each item.
func NewPool[W any](do func(*W), workersMax int) *Pool[W] {
	return &Pool[W]{do: do, wake: make(chan struct{}, parkedMax), workersMax: workersMax}
}

// Put adds work to q, and schedules q if necessary.
func (p *Pool[W]) Put(q *FIFO[W], w W) {
	p.mu.Lock()
	if n := len(p.spare); q.work == nil && n > 0 {
		q.work, p.spare = p.spare[n-1], p.spare[:n-1]
	}
	q.work = append(q.work, w)
	p.waiting++
	if q.scheduled {
		p.mu.Unlock()
		return
	}
	q.scheduled = true
	p.ready = append(p.ready, q)
	p.wakeAndUnlock()
}

// Finish adds the last work of q, and drains q without waiting for a free worker: on the worker that is serving q, or
// else on the caller's goroutine.
func (p *Pool[W]) Finish(q *FIFO[W], w W) {
	p.mu.Lock()
	q.work, q.finishing = append(q.work, w), true
	p.waiting++
	i := slices.Index(p.ready, q)
	if i >= 0 {
		p.ready = slices.Delete(p.ready, i, i+1)
	}
	taken := q.scheduled && i < 0
	q.scheduled = true
	p.mu.Unlock()
	if !taken {
		p.serve(q, p.done(q, nil))
	}
}

// wakeAndUnlock wakes or spawns a worker if a FIFO is ready. One is enough: it wakes the next before it starts its
// work, which may block. So a thousand FIFOs with short work do not spawn a thousand goroutines.
func (p *Pool[W]) wakeAndUnlock() {
	woken, spawned := false, false
	switch {
	case p.starting || p.first == len(p.ready):
	case p.parked > 0:
		p.parked--
		p.starting, woken = true, true
	case p.spawn != nil && p.workers < p.workersMax:
		p.workers++
		p.starting, spawned = true, true
	}
	p.mu.Unlock()
	switch {
	case woken:
		p.wake <- struct{}{}
	case spawned:
		p.spawn()
	}
}

// markStarted is called by a worker that was spawned or woken, before it looks for work.
func (p *Pool[W]) markStarted() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.starting = false
}

// Take returns the FIFO that has waited the longest, and its work. It returns nil if none is ready.
func (p *Pool[W]) Take() (q *FIFO[W], work []W) {
	p.mu.Lock()
	defer p.wakeAndUnlock()
	if p.first == len(p.ready) {
		return nil, nil
	}
	q = p.ready[p.first]
	p.ready[p.first] = nil
	p.first++
	if 2*p.first >= len(p.ready) { // not only when it is empty: under load it never is
		p.ready, p.first = slices.Delete(p.ready, 0, p.first), 0
	}
	work, q.work = q.work, nil
	p.waiting -= len(work)
	return q, work
}

// done releases a FIFO whose work has run, and recycles the slice. For a FIFO that is finishing it returns the
// remaining work instead of scheduling it.
func (p *Pool[W]) done(q *FIFO[W], work []W) (remaining []W) {
	clear(work)
	p.mu.Lock()
	defer p.mu.Unlock()
	if work != nil && len(p.spare) < sparesMax && cap(work) <= SpareMax {
		p.spare = append(p.spare, work[:0])
	}
	q.scheduled = len(q.work) > 0
	switch {
	case q.finishing:
		remaining, q.work = q.work, nil
		p.waiting -= len(remaining)
	case q.scheduled:
		p.ready = append(p.ready, q)
	}
	return remaining
}

// work serves one FIFO. It reports whether one was ready.
func (p *Pool[W]) work() bool {
	q, work := p.Take()
	p.serve(q, work)
	return q != nil
}

// serve runs the work that was taken from q.
func (p *Pool[W]) serve(q *FIFO[W], work []W) {
	for ; len(work) > 0; work = p.done(q, work) {
		for i := range work {
			p.do(&work[i])
		}
	}
}

// Step runs all queued work on the caller's goroutine. It reports whether more has arrived by then.
func (p *Pool[W]) Step() (more bool) {
	p.mu.Lock()
	n := len(p.ready) - p.first
	p.mu.Unlock()
	for range n {
		p.work()
	}
	return !p.Idle()
}

// Idle reports whether no work is queued.
func (p *Pool[W]) Idle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.waiting == 0
}

// park is called by a worker that found no work. It reports whether the worker must wait for a wake-up, or exit. If
// neither, work has arrived in the meantime.
func (p *Pool[W]) park() (wait, exit bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.first < len(p.ready):
		return false, false
	case p.parked == parkedMax:
		p.workers--
		return false, true
	}
	p.parked++
	return true, false
}

// Start spawns the first worker, which also takes the work that was queued before. spawn must start a goroutine that
// calls Run: this package starts none, so that a simulator can call Step instead.
func (p *Pool[W]) Start(spawn func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spawn = spawn
	p.workers++
	p.spawn()
}

// Run is a worker. It returns when stop is closed, or when it has no work and another worker is parked.
func (p *Pool[W]) Run(stop <-chan struct{}) {
	p.markStarted()
	for !isClosed(stop) {
		if p.work() {
			continue
		}
		wait, exit := p.park()
		if exit {
			return
		}
		if wait {
			select {
			case <-p.wake:
				p.markStarted()
			case <-stop:
			}
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Queued returns the items that wait in q. It does not lock, so use it only with a pool that is driven by Step.
func (q *FIFO[W]) Queued() []W { return q.work }
