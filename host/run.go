package host

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/host/internal/queue"
)

// shells are the goroutines that run the parts of a host. They hold no state and decide nothing: everything is in
// the Steps.
type shells struct {
	stop    chan struct{}
	stopped sync.WaitGroup
	turn    chan struct{} // a semaphore, held by the one of several snapshots that takes a rest
}

// Start sets the host going.
func (h *Host) Start() {
	h.shells.stop, h.shells.turn = make(chan struct{}), make(chan struct{}, 1)
	h.applier.yield = runtime.Gosched
	start := time.Now()
	if h.config.Meter != nil {
		h.clock = func() time.Duration { return time.Since(start) }
	}
	h.shells.stopped.Go(func() { h.shard.run(start) })
	h.shells.stopped.Go(func() { h.loop(h.writer.inbox.Woken(), h.writer.Step) })
	runPool(h, h.applier.pool)
	h.shells.stopped.Go(func() { h.loop(h.reader.inbox.Woken(), h.reader.Step) })
	h.shells.stopped.Go(func() { h.onceBound(h.preparer.run) })
	h.shells.stopped.Go(func() { h.onceBound(func() { h.scrubber.run(start) }) })
	h.snapshotter.rest = func(g *Group) func() error { return (&rest{group: g, since: time.Now()}).take }
	runPool(h, h.snapshotter.pool)
	h.shells.stopped.Go(h.sender.run)
	h.shells.stopped.Go(func() { h.loop(h.receiver.inbox.Woken(), h.receiver.Step) })
}

// onceBound delays a part that writes by itself. Until Bind its writes would accumulate in memory.
func (h *Host) onceBound(run func()) {
	select {
	case <-h.bound:
		run()
	case <-h.shells.stop:
	}
}

// letGo yields to callers that have been notified of their outcomes.
func (a *Applier) letGo(callers int) {
	began := time.Now()
	for range min((callers+yieldEvery-1)/yieldEvery, yieldsMax) {
		if a.yield(); time.Since(began) > yieldTime {
			return
		}
	}
}

// loop steps a part whenever it is woken.
func (h *Host) loop(wake <-chan struct{}, step func() bool) {
	for {
		select {
		case <-h.shells.stop:
			return
		case <-wake:
		}
		for step() {
			if h.stopping() {
				return
			}
		}
	}
}

func (s *Shard) run(start time.Time) {
	w := suspendDetector{}
	clock := func() time.Duration {
		t := time.Now()
		now, wall := t.Sub(start), t.Round(0).Sub(start) // without its monotonic part a time is the wall clock's
		s.slept = w.suspended(now, wall) || s.slept
		return now
	}
	s.allowInline(clock)
	timer := time.NewTimer(s.tick)
	defer timer.Stop()
	for armed := time.Duration(0); !s.host.stopping(); {
		s.stepping.Lock()
		more, due := s.Step(clock), s.nextStep()
		s.stepping.Unlock()
		if more {
			continue
		}
		if due != armed {
			timer.Reset(due - time.Since(start))
		}
		select {
		case <-s.host.shells.stop:
		case <-s.inbox.Woken():
			armed = due
		case <-timer.C:
			armed = 0
		}
	}
	s.allowInline(nil)  // not deferred: a step that panics leaves the shard locked, and the panic would wait for ever
	s.host.stopGroups() // else Close would wait for their restores, batches and snapshots
}

// allowInline lets other goroutines step the shard, by the given clock. If clock is nil, none may.
func (s *Shard) allowInline(clock func() time.Duration) {
	s.stepping.Lock()
	defer s.stepping.Unlock()
	s.clock = clock
}

// wake has the shard stepped, after an EnqueueNoWake. A caller that is alone steps it itself. Otherwise the shard's own
// goroutine looks a little later, and finds other inputs with this one.
func (s *Shard) wake(alone bool) {
	switch {
	case !s.inbox.ClaimWake():
	case alone:
		s.stepInline()
	default:
		s.inbox.Wake()
	}
}

// stepInline steps the shard in the caller's goroutine, unless another one is stepping it. The caller has put something
// into the shard's inbox. When there is little to do this is faster than to wake the shard's own goroutine: a
// command of a single caller takes several such steps, one after the other.
func (s *Shard) stepInline() {
	if !s.stepping.TryLock() {
		s.inbox.Wake()
		return
	}
	defer s.crash() // a panic leaves the shard locked: nobody steps it again
	more := s.clock == nil || s.Step(s.clock)
	s.stepping.Unlock()
	if more {
		s.inbox.Wake()
	}
}

// crash ends the program if a step has panicked, as a panic in the shard's own goroutine would. The caller's
// goroutine may belong to a program that recovers from panics. This member would then neither work nor stop.
func (s *Shard) crash() {
	if r := recover(); r != nil {
		stack := debug.Stack()
		go func() { panic(fmt.Sprintf("%v\n\n%s", r, stack)) }()
		select {}
	}
}

func (h *Host) stopping() bool {
	select {
	case <-h.shells.stop:
		return true
	default:
		return false
	}
}

// Close stops the host, ends every wait, and interrupts restores and snapshots, also those of Join and RestoreGroup.
// The caller closes the transport first, or messages go nowhere. Another Close waits for the first one, and returns the
// same error.
func (h *Host) Close() error {
	h.closing.Do(func() {
		h.registry.close()
		if h.shells.stop != nil {
			close(h.shells.stop)
			h.shells.stopped.Wait()
		}
		h.closeErr = h.shutdown()
	})
	return h.closeErr
}

// restInterval is how often the log is asked to settle while it is idle.
const restInterval = 2 * time.Second

func (p *Preparer) run() {
	ticker := time.NewTicker(restInterval)
	defer ticker.Stop()
	for {
		select {
		case <-p.host.shells.stop:
			return
		case <-p.inbox.Woken():
			p.Step()
		case <-ticker.C:
			p.Rest()
		}
	}
}

func (s *scrubber) run(start time.Time) {
	defer s.close()
	ticker := time.NewTicker(scrubPause)
	defer ticker.Stop()
	for {
		select {
		case <-s.host.shells.stop:
			return
		case <-ticker.C:
			s.step(time.Since(start))
		}
	}
}

// sendInterval is how often the sender is stepped while it has something to send, even if nothing has come in.
const sendInterval = 20 * time.Millisecond

func (s *Sender) run() {
	start := time.Now()
	ticker := time.NewTicker(sendInterval)
	defer ticker.Stop()
	for {
		var tick <-chan time.Time // a ticker that nobody listens to wakes nobody
		if s.Busy() {
			tick = ticker.C
		}
		select {
		case <-s.host.shells.stop:
			s.close()
			return
		case <-s.inbox.Woken():
		case <-tick:
		}
		s.Step(time.Since(start))
	}
}

// rest is the pause between two pieces of a long piece of work for which nobody waits. It leaves the disk and the
// CPUs to the work that callers wait for. Where these are slow or busy, each piece takes longer, and so does
// the rest after it.
type rest struct {
	group *Group
	since time.Time // when the piece of work before this rest started
}

const (
	// restShare is how many times longer a rest is than the piece before it.
	restShare = 4
	restMax   = 100 * time.Millisecond // else a piece during which the host was suspended would hold up the next one
)

// take rests. It fails with ErrClosed once the group has stopped: work that is not finished by then never will be.
func (r *rest) take() error {
	length := min(restShare*time.Since(r.since), restMax)
	turn := r.group.host.shells.turn
	select {
	case turn <- struct{}{}: // one at a time rests, so all together do no more than one would
		defer func() { <-turn }()
	case <-r.group.halted:
		return ErrClosed
	}
	timer := time.NewTimer(length)
	defer timer.Stop()
	defer func() { r.since = time.Now() }()
	select {
	case <-timer.C:
		return nil
	case <-r.group.halted:
		return ErrClosed
	}
}

// runPool starts the first worker of a pool. Close waits for all its workers.
func runPool[W any](h *Host, p *queue.Pool[W]) {
	p.Start(func() { h.shells.stopped.Go(func() { p.Run(h.shells.stop) }) })
}
