package archives

import (
	"context"
	"iter"
	"runtime/debug"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
)

// task is a coroutine. It runs only within an event of the simulator's loop, so the run stays deterministic.
type task struct {
	member       *cluster.Member // nil for a restore
	yield        func(time.Duration) bool
	corruptReads int // consecutive
}

// taskKey is the context key of the calling task.
type taskKey struct{}

// repeat calls step in a new task, with pauses, until End or until the process of m ends. m may be nil.
func (r *run) repeat(m *cluster.Member, pause time.Duration, step func(context.Context)) {
	next, stop := iter.Pull(func(yield func(time.Duration) bool) {
		defer r.recoverTask()
		t := &task{member: m, yield: yield}
		for ctx := context.WithValue(context.Background(), taskKey{}, t); ; t.sleep(pause) {
			step(ctx)
		}
	})
	r.stops = append(r.stops, stop)
	if m != nil {
		next = inProcess(m, next)
	}
	var resume func()
	resume = func() {
		if delay, ok := next(); ok {
			r.w.After(delay, resume)
		}
	}
	r.w.After(0, resume)
}

// inProcess makes a task pause and end with the current process of m.
func inProcess(m *cluster.Member, next func() (time.Duration, bool)) func() (time.Duration, bool) {
	incarnation := m.Incarnation
	return func() (time.Duration, bool) {
		if !m.Up || m.Incarnation != incarnation {
			return 0, false
		}
		if m.Paused() {
			return pollInterval, true
		}
		m.Part = host.PartReader // for the faults of the disk
		delay, ok := next()
		m.Part = host.PartCount
		m.Wake()
		return delay, ok
	}
}

func (r *run) recoverTask() {
	if p := recover(); p != nil && p != any(cluster.Died{}) && r.w.Failure == nil {
		r.w.Fail("Assertion", "archive: %v", p)
		r.w.Failure.Stack = string(debug.Stack())
	}
}

// sleep unwinds the stack of a stopped task, which must make no further request.
func (t *task) sleep(d time.Duration) {
	if !t.yield(d) {
		panic(cluster.Died{})
	}
}

const pollInterval = 50 * time.Millisecond

// await is the wait function of host.Group.ArchiveSource.
func await(ctx context.Context, done <-chan struct{}) error {
	for !cluster.IsClosed(done) {
		ctx.Value(taskKey{}).(*task).sleep(pollInterval)
	}
	return nil
}

// End stops all tasks. Otherwise their goroutines would outlive the run.
func End(w *cluster.World) {
	for _, stop := range runs.Of(w).stops {
		stop()
	}
}
