package archives

import (
	"context"
	"iter"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
)

// scheduler is an objstore.Scheduler whose goroutines are tasks. Only a task can call Go and Wait.
type scheduler struct {
	w       *cluster.World
	rand    *rand.Rand
	tasks   []*task // that have not returned, in the order of their start
	current *task
}

// task is a coroutine. It runs only within an event of the simulator's loop, so the run stays deterministic.
type task struct {
	*job
	isRoot bool // repeat has started it, and only it uses the member's host

	next  func() (struct{}, bool)
	stop  func()
	yield func(struct{}) bool

	awaited [2]<-chan struct{} // the arguments of its Wait
	wakeups int                // so far; a later timeout of an earlier Wait must not end this one
}

// job is a task of repeat, and all tasks that it starts.
type job struct {
	member       *cluster.Member // nil for a restore
	isAlive      func() bool     // false once the member's process has ended
	corruptReads map[string]int  // consecutive, by the name of the object
}

// repeat calls step in a new task, with pauses, until End or until the process of m ends. m may be nil.
func (s *scheduler) repeat(m *cluster.Member, pause time.Duration, step func(context.Context)) {
	j := &job{member: m, isAlive: func() bool { return true }, corruptReads: map[string]int{}}
	if m != nil {
		incarnation := m.Incarnation
		j.isAlive = func() bool { return m.Up && m.Incarnation == incarnation }
	}
	s.start(&task{job: j, isRoot: true}, func() {
		for {
			step(context.Background())
			s.sleep(pause)
		}
	})
}

func (s *scheduler) Go(f func()) { s.start(&task{job: s.current.job}, f) }

func (s *scheduler) start(t *task, f func()) {
	t.next, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer s.recoverTask()
		t.yield = yield
		f()
	})
	s.tasks = append(s.tasks, t)
	s.wakeAfter(t, 0)
}

func (s *scheduler) recoverTask() {
	if p := recover(); p != nil && p != any(cluster.Died{}) && s.w.Failure == nil {
		s.w.Fail("Assertion", "archive: %v", p)
		s.w.Failure.Stack = string(debug.Stack())
	}
}

// Wait unwinds the stack of a stopped task, which must make no further request.
func (s *scheduler) Wait(timeout time.Duration, a, b <-chan struct{}) {
	if cluster.IsClosed(a) || cluster.IsClosed(b) {
		return
	}
	t := s.current
	t.awaited = [2]<-chan struct{}{a, b}
	if timeout != objstore.Forever {
		s.wakeAfter(t, max(timeout, 0))
	}
	if !t.yield(struct{}{}) {
		panic(cluster.Died{})
	}
}

func (s *scheduler) sleep(d time.Duration) { s.Wait(d, nil, nil) }

// wakeAfter ends a task's wait after a delay, unless something else has ended it by then.
func (s *scheduler) wakeAfter(t *task, delay time.Duration) {
	wakeups := t.wakeups
	s.w.After(delay, func() {
		if t.wakeups == wakeups {
			t.wakeups++
			s.resume(t)
		}
	})
}

// resume runs a task until its next Wait. A task pauses and ends with the process of its member.
func (s *scheduler) resume(t *task) {
	t.awaited = [2]<-chan struct{}{}
	m := t.member
	if !t.isAlive() {
		return
	}
	if m != nil && m.Paused() {
		s.wakeAfter(t, pollInterval)
		return
	}
	usesHost := m != nil && t.isRoot
	if usesHost {
		m.Part = host.PartReader // for the faults of the disk
	}
	s.current = t
	_, isRunning := t.next()
	s.current = nil
	if usesHost {
		m.Part = host.PartCount
		m.Wake()
	}
	if !isRunning {
		s.tasks = slices.DeleteFunc(s.tasks, func(other *task) bool { return other == t })
	}
	s.wakeReady()
}

// wakeReady wakes the tasks that wait for a closed channel. Only tasks and timers close those channels.
func (s *scheduler) wakeReady() {
	for _, t := range s.tasks {
		if cluster.IsClosed(t.awaited[0]) || cluster.IsClosed(t.awaited[1]) {
			t.awaited = [2]<-chan struct{}{}
			s.wakeAfter(t, 0)
		}
	}
}

// Now is the correct time. A process's wall clock is in its timeline.
func (s *scheduler) Now() time.Time { return wallTime(s.w.Now) }

func (s *scheduler) Jitter(limit time.Duration) time.Duration { return loop.Between(s.rand, 0, limit) }

func (s *scheduler) AfterFunc(d time.Duration, f func()) objstore.Timer {
	t := &timer{scheduler: s, f: f}
	t.Reset(d)
	return t
}

// timer is an objstore.Timer. The loop cannot cancel an event, so each event checks that it is the newest.
type timer struct {
	scheduler *scheduler
	f         func()
	changes   int
	isActive  bool
}

func (t *timer) Reset(d time.Duration) bool {
	wasActive := t.Stop()
	t.isActive = true
	changes := t.changes
	t.scheduler.w.After(d, func() {
		if t.changes == changes {
			t.isActive = false
			t.f()
			t.scheduler.wakeReady()
		}
	})
	return wasActive
}

func (t *timer) Stop() bool {
	wasActive := t.isActive
	t.isActive = false
	t.changes++
	return wasActive
}

const pollInterval = 50 * time.Millisecond

// await is the wait function of host.Group.ArchiveSource. It polls, because a host closes done.
func (s *scheduler) await(_ context.Context, done <-chan struct{}) error {
	for !cluster.IsClosed(done) {
		s.sleep(pollInterval)
	}
	return nil
}

// End stops all tasks. Otherwise their goroutines would outlive the run.
func End(w *cluster.World) {
	s := runs.Of(w).scheduler
	if s == nil {
		return
	}
	for _, t := range s.tasks {
		s.current = t // its deferred calls may wait
		t.stop()
	}
	s.tasks, s.current = nil, nil
}
