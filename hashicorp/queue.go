package hashicorp

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// reentrantJobsMax bounds the jobs that the FSM adds to a full queue. Further ones fail with raft.ErrEnqueueTimeout.
const reentrantJobsMax = 1 << 16

// queue is a bounded work queue with one worker. A full queue blocks every caller except the FSM: the jobs wait for the
// FSM, so that would be a deadlock.
type queue struct {
	machine *machine
	slots   chan struct{} // a semaphore, held until the job has run
	wake    chan struct{}

	mu        sync.Mutex
	jobs      []job
	reentrant int // the jobs without a slot
	closed    bool
}

type job struct {
	run     func()
	hasSlot bool
}

func newQueue(m *machine, size int) *queue {
	return &queue{machine: m, slots: make(chan struct{}, size), wake: make(chan struct{}, 1)}
}

// add queues run, which is called unless add fails. timeout bounds the wait for space; zero means no limit.
func (q *queue) add(ctx context.Context, timeout time.Duration, run func()) error {
	select {
	case q.slots <- struct{}{}: // fast path without a timer
		return q.push(job{run, true})
	default:
	}
	if q.machine.isCaller() {
		return q.push(job{run, false})
	}
	select {
	case q.slots <- struct{}{}:
		return q.push(job{run, true})
	case <-after(timeout):
		return raft.ErrEnqueueTimeout
	case <-ctx.Done():
		return raft.ErrRaftShutdown
	}
}

func (q *queue) push(j job) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.closed:
		return raft.ErrRaftShutdown
	case j.hasSlot:
	case q.reentrant == reentrantJobsMax:
		return raft.ErrEnqueueTimeout
	default:
		q.reentrant++
	}
	q.jobs = append(q.jobs, j)
	select {
	case q.wake <- struct{}{}:
	default:
	}
	return nil
}

// work runs the jobs in order. When ctx ends it runs the remaining ones, or their futures would never complete.
func (q *queue) work(ctx context.Context) {
	var batch []job
	for closed := false; !closed; {
		select {
		case <-q.wake:
		case <-ctx.Done():
			closed = true
		}
		q.mu.Lock()
		batch, q.jobs, q.closed = q.jobs, batch[:0], closed
		q.mu.Unlock()
		for _, j := range batch {
			j.run()
			q.release(j)
		}
		clear(batch)
	}
}

func (q *queue) release(j job) {
	if j.hasSlot {
		<-q.slots
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.reentrant--
}

// async is like the function async, but runs work as a job.
func (q *queue) async(ctx context.Context, timeout time.Duration, work func() (uint64, error)) *future {
	f, run := deferred(work)
	if err := q.add(ctx, timeout, run); err != nil {
		return completed(err)
	}
	return f
}
