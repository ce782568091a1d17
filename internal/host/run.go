package host

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/host/queue"
	"github.com/balsa-raft/balsa/internal/host/repair"
)

// runner controls the goroutines that run the parts of a host. They hold no state and make no decisions: all logic is
// in the Step methods.
type runner struct {
	stop    chan struct{}
	stopped sync.WaitGroup
	pausing chan struct{} // a semaphore, held by the snapshot that is pausing: see throttle
}

// Start starts the host's goroutines.
func (h *Host) Start() {
	h.runner.stop, h.runner.pausing = make(chan struct{}), make(chan struct{}, 1)
	h.applier.yield = runtime.Gosched
	start := time.Now()
	if h.config.Meter != nil {
		h.clock = func() time.Duration { return time.Since(start) }
	}
	h.runner.stopped.Go(func() { h.shard.run(start) })
	h.runner.stopped.Go(func() { h.loop(h.writer.Woken(), h.writer.Step) })
	runPool(h, h.applier.pool)
	h.runner.stopped.Go(func() { h.loop(h.reader.inbox.Woken(), h.reader.Step) })
	h.runner.stopped.Go(func() { h.onceBound(h.preparer.run) })
	h.runner.stopped.Go(func() { h.onceBound(func() { h.runScrubber(start) }) })
	h.runner.stopped.Go(func() { h.onceBound(func() { h.every(maintenanceInterval, h.flushMetadata) }) })
	h.snapshotter.throttle = func(g *Group, isDue func() bool) func() error {
		return (&throttle{group: g, isDue: isDue, since: time.Now()}).pause
	}
	runPool(h, h.snapshotter.pool)
	h.runner.stopped.Go(h.runSender)
	receive := func() bool { return h.receiver.Step(time.Since(start)) }
	h.runner.stopped.Go(func() { h.loop(h.receiver.Woken(), receive) })
}

// onceBound delays a part that writes on its own until Bind. Before that, its writes would accumulate in memory.
func (h *Host) onceBound(run func()) {
	select {
	case <-h.bound:
		run()
	case <-h.runner.stop:
	}
}

// yieldToCallers lets the callers run that have just been notified of their outcomes, so that their next commands reach
// the shard as one batch: see yieldEvery.
func (a *Applier) yieldToCallers(callers int) {
	start := time.Now()
	for range min((callers+yieldEvery-1)/yieldEvery, yieldsMax) {
		a.yield()
		if time.Since(start) > yieldTime {
			return
		}
	}
}

// loop steps a part whenever it is woken.
func (h *Host) loop(wake <-chan struct{}, step func() bool) {
	for {
		select {
		case <-h.runner.stop:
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
		now, wall := t.Sub(start), t.Round(0).Sub(start) // Round(0) strips the monotonic reading
		s.suspended = w.suspended(now, wall) || s.suspended
		s.idle.wallAhead = time.Duration(t.UnixNano()) - now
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
		case <-s.host.runner.stop:
		case <-s.inbox.Woken():
			armed = due
		case <-timer.C:
			armed = 0
		}
	}
	s.allowInline(nil) // not deferred: a step that panics leaves the shard locked, and this would deadlock
	s.stopGroups()     // or Close would wait for their restores, batches and snapshots
}

// allowInline lets other goroutines step the shard, by the given clock. If clock is nil, none may.
func (s *Shard) allowInline(clock func() time.Duration) {
	s.stepping.Lock()
	defer s.stepping.Unlock()
	s.clock = clock
}

// wake has the shard stepped after an EnqueueNoWake. If alone is set, the caller steps it inline. Otherwise the shard's
// goroutine runs a little later, and batches this input with others.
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
// into the shard's inbox. Under low load this is faster than waking the shard's goroutine: a single caller's command
// takes several such steps in sequence.
func (s *Shard) stepInline() {
	if !s.stepping.TryLock() {
		s.inbox.Wake()
		return
	}
	defer s.crash() // a panic leaves the shard locked, so it is never stepped again
	more := s.clock == nil || s.Step(s.clock)
	s.stepping.Unlock()
	if more {
		s.inbox.Wake()
	}
}

// crash terminates the process if a step has panicked, as a panic in the shard's own goroutine would. The caller's
// goroutine may belong to an application that recovers from panics. This member would then neither work nor stop.
func (s *Shard) crash() {
	if r := recover(); r != nil {
		stack := debug.Stack()
		go func() { panic(fmt.Sprintf("%v\n\n%s", r, stack)) }()
		select {}
	}
}

func (h *Host) stopping() bool {
	select {
	case <-h.runner.stop:
		return true
	default:
		return false
	}
}

// Close stops the host, fails all pending calls, and interrupts restores and snapshots, including those of Join and
// RestoreGroup. Close the transport first, or the messages that it delivers are lost. A second Close waits for the
// first, and returns the same error.
func (h *Host) Close() error {
	h.closing.Do(func() {
		h.registry.close()
		if h.runner.stop != nil {
			close(h.runner.stop)
			h.runner.stopped.Wait()
		}
		h.closeErr = h.shutdown()
	})
	return h.closeErr
}

// maintenanceInterval is the time between two calls of Preparer.Rest, and of flushMetadata.
const maintenanceInterval = 2 * time.Second

func (p *Preparer) run() {
	ticker := time.NewTicker(maintenanceInterval)
	defer ticker.Stop()
	for {
		select {
		case <-p.host.runner.stop:
			return
		case <-p.inbox.Woken():
			p.Step()
		case <-ticker.C:
			p.Rest()
		}
	}
}

func (h *Host) runScrubber(start time.Time) {
	defer h.scrubber.Close()
	h.every(repair.ScrubPause, func() { h.scrubber.Step(time.Since(start)) })
}

// every calls step once per interval, until the host stops.
func (h *Host) every(interval time.Duration, step func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-h.runner.stop:
			return
		case <-ticker.C:
			step()
		}
	}
}

// sendInterval is how often the sender is stepped while it has something to send, even without new input.
const sendInterval = 20 * time.Millisecond

func (h *Host) runSender() {
	s, start := h.sender, time.Now()
	ticker := time.NewTicker(sendInterval)
	defer ticker.Stop()
	for {
		var tick <-chan time.Time // nil while idle: a ticker without a receiver causes no wake-ups
		if s.Busy() {
			tick = ticker.C
		}
		select {
		case <-h.runner.stop:
			s.Close()
			return
		case <-s.Woken():
		case <-tick:
		}
		s.Step(time.Since(start))
	}
}

// throttle pauses between the pieces of long background work. That leaves the disk and the CPUs to the work that
// callers wait for. If they are slow or busy, each piece takes longer, and so does the pause after it.
type throttle struct {
	group *Group
	isDue func() bool
	since time.Time // when the current piece of work started
}

const (
	// pauseFactor is the length of a pause as a multiple of the piece before it.
	pauseFactor = 4
	pauseMax    = 100 * time.Millisecond // or a piece during which the host was suspended would delay the next one
)

// pause sleeps if that is due. It fails with ErrClosed if the group stops, because unfinished work is then abandoned.
func (r *throttle) pause() error {
	defer func() { r.since = time.Now() }()
	if !r.isDue() {
		return nil
	}
	length := min(pauseFactor*time.Since(r.since), pauseMax)
	pausing := r.group.host.runner.pausing
	select {
	case pausing <- struct{}{}: // pauses are serialized, so all snapshots together get the rate of one
		defer func() { <-pausing }()
	case <-r.group.halted:
		return ErrClosed
	}
	timer := time.NewTimer(length)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-r.group.halted:
		return ErrClosed
	}
}

// runPool starts the first worker of a pool. Close waits for all its workers.
func runPool[W any](h *Host, p *queue.Pool[W]) {
	p.Start(func() { h.runner.stopped.Go(func() { p.Run(h.runner.stop) }) })
}
