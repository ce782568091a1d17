package host

import (
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/host/queue"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// Shard owns the cores of its groups: only Step touches them.
type Shard struct {
	host     *Host
	inbox    *queue.Inbox[input]
	groups   []*shardGroup // in the order in which the shard learned of them
	byHandle map[*Group]*shardGroup

	peers       []peerAddress // as reported to the transport
	recheckSoon bool          // call Transport.Recheck at the next tick

	stepping sync.Mutex           // held by the goroutine that steps the shard: see stepInline
	clock    func() time.Duration // for steps in other goroutines; nil if there must be none

	awake    []*shardGroup // those that are ticked: see awakeGroups
	detector failureDetector
	busy     busyGroups

	digestSchedule digestSchedule
	scheduled      int // the position of scheduleSnapshots in groups

	batch  []input       // scratch
	active []*shardGroup // groups that may have effects to dispatch

	unflushed   []unflushed
	onlyApplied bool // the current step has no tick, and no input but inputApplied

	tick      time.Duration // the tick interval
	ticked    time.Duration // the time of the last tick
	ticks     uint64        // the number of ticks so far
	now       time.Duration // when the current step started
	late      time.Duration // how long after its time the current step came, if that was a tick's
	suspended bool          // the clock may have stopped since the last step
	idle      idleState

	warnAt        time.Duration // the earliest time for the next warning about an ignored message
	suppressed    int           // messages that were ignored since the last warning
	isStallLogged bool
}

// Step feeds the cores all queued inputs and the time, and dispatches their effects. It reports whether there is more
// to do. clock must be monotonic.
func (s *Shard) Step(clock func() time.Duration) (more bool) {
	s.take()
	if s.host.config.Tracer != nil && len(s.batch) > 0 {
		s.host.hop(0, trace.Taken, 0, 0)
	}
	// Read the clock after the inbox. Otherwise, if the process paused between the two, inputs that arrived during the
	// pause would be handled at a time before their arrival: a read could be served under an expired lease, and a lease
	// promise would start before the request that it responds to.
	//mutant:earlier 2 clock-read-before-the-inbox
	s.now = clock()
	s.late = s.now - max(s.idle.until, s.ticked+s.tick)
	//mutant:later 2 suspend-handled-after-the-reads
	if s.suspended {
		s.handleSuspend()
	}
	s.deliverSkippedTicks()
	for i := range s.batch {
		s.noteInput(&s.batch[i])
		s.handleInput(&s.batch[i])
	}
	//mutant:earlier tick-before-the-messages
	s.maybeTick(s.now)
	for _, g := range s.active {
		g.active = false
		if g.shared.Err() == nil {
			g.proposeBatch()
			g.requestHeld(s.now)
			s.carryOut(g)
			s.retryRejected(g)
			s.startWaitingReads(g)
			g.completeDrains()
			s.park(g)
		}
	}
	s.flush()
	clear(s.active)
	s.active = s.active[:0]
	return s.leavesIdle() || !s.inbox.Empty()
}

func (s *Shard) stepAt(now time.Duration) (more bool) {
	return s.Step(func() time.Duration { return now })
}

// take moves the inbox into the batch. No read may join the batch afterwards: it would count as if it had started
// before the clock was read.
func (s *Shard) take() {
	s.batch, s.onlyApplied = s.inbox.Take(s.batch), true
	for i := range s.batch {
		in := &s.batch[i]
		if in.kind == inputRead {
			in.group.closeRead(in.read)
		}
		s.onlyApplied = s.onlyApplied && in.kind == inputApplied
	}
}

// activate schedules the group's effects for the end of this step. It must precede any input to the group's core,
// because it also sets the core's clock.
func (s *Shard) activate(g *shardGroup) {
	if !g.active {
		s.markActive(g)
		g.raft.Clock(raft.Nanos(s.now))
		s.unpark(g)
	}
}

func (s *Shard) markActive(g *shardGroup) {
	g.active = true
	s.active = append(s.active, g)
}

// close fails all pending calls. Proposals have been failed before.
func (s *Shard) close(err error) {
	s.inbox.Close()
	for _, g := range s.groups {
		g.failCalls(err)
	}
	s.take()
	for i := range s.batch {
		s.batch[i].reject(err)
	}
}
