package sim

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Companion is application code that runs alongside the state machine on each member. It can use a clock, propose,
// read, and send requests to its counterparts on other members. It includes its clients. See Machine.Beside.
type Companion[C, R any] interface {
	// Start is called when a member's process has started. It schedules all later work through the process.
	Start(p *Process[C, R])
	// Lacks is polled once all faults are healed. It describes what the companion is still waiting for, or returns ""
	// when it is done, after which the companion is not called again. The run fails if it is not done within ten
	// minutes.
	Lacks() string
}

// Cluster is a companion's view from outside the members, for its clients and checkers, in true simulated time.
// Scheduled functions run one at a time, and at the same moments in every run of a seed.
type Cluster[C, R any] struct {
	trial      *trial[C, R]
	rand       *rand.Rand
	companion  Companion[C, R]
	processes  map[raft.NodeID]*Process[C, R]
	waitingFor string // the latest result of Lacks
	over       bool
}

// Now is the time since the run started.
func (c *Cluster[C, R]) Now() time.Duration { return c.trial.w.Now }

// Rand must be the source of all random decisions.
func (c *Cluster[C, R]) Rand() *rand.Rand { return c.rand }

// ClockDrift is the maximum difference in rate between two members' clocks, as in balsa.Config.ClockDrift. Clocks can
// also jump.
func (c *Cluster[C, R]) ClockDrift() float64 {
	drift := float64(c.trial.w.Knobs.Drift)
	return (1000+drift)/(1000-drift) - 1
}

// After calls f after the given duration.
func (c *Cluster[C, R]) After(d time.Duration, f func()) {
	w := c.trial.w
	w.With(c.rand, func() {
		w.After(max(0, d), func() {
			if !c.over && w.Failure == nil {
				f()
			}
		})
	})
}

// Process returns a member's running process, or nil if it is down. IDs start at 1. To simulate a client's request,
// pass the handler to the process's After.
func (c *Cluster[C, R]) Process(id balsa.NodeID) *Process[C, R] {
	if p := c.processes[id]; p != nil && p.isRunning() {
		return p
	}
	return nil
}

// Members is the maximum number of members: their IDs are 1 to that number.
func (c *Cluster[C, R]) Members() int { return len(c.trial.w.Members) }

// Fail reports a violation and ends the run.
func (c *Cluster[C, R]) Fail(format string, args ...any) {
	c.trial.w.Fail("Companion", format, args...)
}

// Tell adds a line to the story of the run, which -v shows with -sim.seed.
func (c *Cluster[C, R]) Tell(format string, args ...any) { c.trial.w.Logf(format, args...) }

// Process is one process of a member, as a companion sees it. Functions passed to it are called only while the process
// runs, never after it has crashed.
type Process[C, R any] struct {
	cluster     *Cluster[C, R]
	m           *cluster.Member
	incarnation int
	handler     func(question []byte, reply func(answer []byte))
}

// ID is the member's ID.
func (p *Process[C, R]) ID() balsa.NodeID { return p.m.ID }

// Machine is the member's state machine. It may be read.
func (p *Process[C, R]) Machine() balsa.StateMachine[C, R] {
	return p.m.Machine.Embedded.(*visitor[C, R]).machine
}

// Clock reads the member's monotonic clock. It drifts against other clocks, stops while the host is suspended, and may
// jump forward.
func (p *Process[C, R]) Clock() time.Duration { return p.m.Clock() }

// Leader returns the leader that the member knows, or 0, and the member's term.
func (p *Process[C, R]) Leader() (balsa.NodeID, balsa.Term) {
	s := p.m.Group.Status()
	return s.Leader, s.Term
}

func (p *Process[C, R]) isRunning() bool {
	up := p.m.Up && p.m.Group != nil && p.m.Incarnation == p.incarnation
	return up && !p.cluster.over && p.cluster.trial.w.Failure == nil
}

// After calls f once at least the given duration has passed on the member's clock.
func (p *Process[C, R]) After(d time.Duration, f func()) { p.at(p.m.Clock()+d, f) }

func (p *Process[C, R]) at(due time.Duration, f func()) {
	now, resumesAt := p.m.W.Now, p.m.Clocks[len(p.m.Clocks)-1].At // later than now if the clock is stopped
	wait := max(0, resumesAt-now, p.m.PausedUntil-now) + (due-p.m.Clock())*1000/time.Duration(p.m.Rate) + 1
	p.cluster.After(wait, func() {
		switch {
		case !p.isRunning():
		case p.m.Paused() || p.m.Clock() < due:
			p.at(due, f)
		default:
			f()
		}
	})
}

// deferred returns a function that schedules f on the process, if it is still running.
func (p *Process[C, R]) deferred(f func()) func() {
	return func() {
		if p.isRunning() {
			p.After(0, f)
		}
	}
}

// Propose is balsa.Node.Propose with a timeout.
func (p *Process[C, R]) Propose(command C, then func(R, error)) { p.propose(nil, command, then) }

// Pipeline is a balsa.Pipeline of a process.
type Pipeline[C, R any] struct {
	process *Process[C, R]
	order   host.Order
}

// Pipeline is balsa.Node.Pipeline.
func (p *Process[C, R]) Pipeline() *Pipeline[C, R] { return &Pipeline[C, R]{process: p} }

// Propose is balsa.Pipeline.Propose. It accepts any number of commands, each with a timeout.
func (l *Pipeline[C, R]) Propose(command C, then func(R, error)) {
	l.process.propose(&l.order, command, then)
}

func (p *Process[C, R]) propose(o *host.Order, command C, then func(R, error)) {
	t := p.cluster.trial
	data, err := t.codec.Append(nil, command)
	if err != nil {
		t.w.Fail("Command", "%s cannot be encoded: %v", show(command), err)
		return
	}
	t.w.With(p.cluster.rand, func() {
		op := client.ClientsOf(t.w).WriteInOrder(o, -1, p.m, t.w.Rand.IntN(t.w.Knobs.Keys),
			func() []byte { return data })
		op.Done = func(op *client.Operation) {
			p.deferred(func() {
				var reply R
				if x := t.applied[op.Index]; op.Err == nil && x != nil {
					reply = x.reply
				}
				then(reply, op.Err)
			})()
		}
		client.ClientsOf(t.w).Register(op)
	})
}

var errNotRead = errors.New("the read was not confirmed")

// Read is a Linearizable balsa.Node.Read with a timeout.
func (p *Process[C, R]) Read(then func(error)) {
	w := p.cluster.trial.w
	w.With(p.cluster.rand, func() {
		op := client.ClientsOf(w).Read(-1, p.m, w.Rand.IntN(w.Knobs.Keys), check.Ask{Level: plan.Linearizable})
		op.Done = func(op *client.Operation) {
			p.deferred(func() {
				if op.Outcome != record.OutcomeApplied {
					then(errNotRead)
					return
				}
				then(nil)
			})()
		}
		client.ClientsOf(w).Register(op)
	})
}

// Answer sets f as the handler of other members' requests to this process.
func (p *Process[C, R]) Answer(f func(question []byte, reply func(answer []byte))) { p.handler = f }

// Ask sends a request to the companion on another member, over the members' network. If the request or the response is
// lost, then is never called.
func (p *Process[C, R]) Ask(to balsa.NodeID, request []byte, then func(answer []byte)) {
	other := p.cluster.trial.w.Member(to)
	p.cluster.send(p.m, other, func() {
		o := p.cluster.Process(to)
		if o == nil || o.handler == nil {
			return
		}
		o.deferred(func() {
			o.handler(request, func(answer []byte) {
				p.cluster.send(other, p.m, p.deferred(func() { then(answer) }))
			})
		})()
	})
}

// send calls deliver after the link's latency, unless the link is cut at the time of sending or of delivery.
func (c *Cluster[C, R]) send(from, to *cluster.Member, deliver func()) {
	w := c.trial.w
	l := w.Network.Link(from.ID, to.ID)
	if l.Cut {
		return
	}
	latency := w.Knobs.Latency
	if !w.Chaos {
		latency = min(latency, cluster.LatencyCalm)
	}
	delay := loop.Between(c.rand, latency/10, latency)
	if w.Now < l.SlowUntil {
		delay += l.SlowBy
	}
	c.After(delay, func() {
		if !l.Cut {
			deliver()
		}
	})
}

// startCompanion creates the companion, if the Machine has one.
func (t *trial[C, R]) startCompanion() {
	t.cluster = nil
	if t.Beside != nil {
		t.cluster = &Cluster[C, R]{
			trial: t, rand: t.w.Stream(plan.OfCompanions, 0, 0), processes: make(map[raft.NodeID]*Process[C, R]),
		}
		t.cluster.companion = t.Beside(t.cluster)
	}
}

// Started implements cluster.Embedder.
func (t *trial[C, R]) Started(m *cluster.Member) {
	if c := t.cluster; c != nil && !c.over && t.w.Failure == nil {
		p := &Process[C, R]{cluster: c, m: m, incarnation: m.Incarnation}
		c.processes[m.ID] = p
		c.companion.Start(p)
	}
}

// Calm implements cluster.Embedder. A companion's clients must finish before the run waits for lagging members.
func (t *trial[C, R]) Calm() {
	t.cluster.waitingFor = t.cluster.companion.Lacks()
	t.cluster.After(companionPoll, t.Calm)
}

// Settle implements cluster.Embedder.
func (t *trial[C, R]) Settle() {
	c := t.cluster
	t.w.Run(t.w.Now+t.w.Patience(), func() bool { return c.waitingFor == "" })
	if c.over = true; c.waitingFor != "" {
		t.w.Fail("Liveness", "all faults have been healed for %v, and a companion still lacks %s",
			t.w.Patience(), c.waitingFor)
	}
}

// companionPoll is the interval between calls of Companion.Lacks.
const companionPoll = 100 * time.Millisecond

// Accompanied implements cluster.Embedder.
func (t *trial[C, R]) Accompanied() bool { return t.cluster != nil }
