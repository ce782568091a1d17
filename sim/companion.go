package sim

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
)

// Companion is a program's own code beside its machine: what it does on each member with a clock, by proposals and
// reads, and by asking the same code on other members. Its clients are part of it, too. See Machine.Beside.
type Companion[C, R any] interface {
	// Start is called when a member's process has started. All that is to happen there later it leaves with the
	// process.
	Start(p *Process[C, R])
	// Lacks is called again and again once nothing goes wrong any more. It says what has to happen yet, and an
	// empty text when nothing has: from then on nothing of the companion is called. What is lacking for ten
	// minutes is a failure.
	Lacks() string
}

// Cluster is what a companion sees from outside: with it clients do what they do, at true time, and a checker
// judges. Whatever is called later is called one after the other, at the same moments in every run of a seed.
type Cluster[C, R any] struct {
	trial     *trial[C, R]
	rand      *rand.Rand
	companion Companion[C, R]
	processes map[raft.NodeID]*Process[C, R]
	lacks     string // its last answer
	over      bool
}

// Now is the time since the run began.
func (c *Cluster[C, R]) Now() time.Duration { return c.trial.w.Now }

// Rand is what all random decisions must come from.
func (c *Cluster[C, R]) Rand() *rand.Rand { return c.rand }

// ClockDrift is by how much the clocks of two members differ in speed at most, as in balsa.Config.ClockDrift. They
// can jump, too.
func (c *Cluster[C, R]) ClockDrift() float64 {
	drift := float64(c.trial.w.Knobs.Drift)
	return (1000+drift)/(1000-drift) - 1
}

// After calls f after a while.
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

// Process returns the process that runs on a member, from 1 on; nil: there is none. Clients reach it as if by its
// network: give After of the process what it is to do for them.
func (c *Cluster[C, R]) Process(id balsa.NodeID) *Process[C, R] {
	if p := c.processes[id]; p != nil && p.lives() {
		return p
	}
	return nil
}

// Members is how many members there can be: their ids are 1 to that.
func (c *Cluster[C, R]) Members() int { return len(c.trial.w.Members) }

// Fail says that something does not hold, and ends the run.
func (c *Cluster[C, R]) Fail(format string, args ...any) {
	c.trial.w.Fail("Companion", format, args...)
}

// Tell adds a line to the story of the run, which -v shows with -sim.seed.
func (c *Cluster[C, R]) Tell(format string, args ...any) { c.trial.w.Tell(format, args...) }

// Process is one process of a member, as a companion sees it. A function that was given to it is called while the
// process runs, and never once it has died.
type Process[C, R any] struct {
	cluster     *Cluster[C, R]
	m           *cluster.Member
	incarnation int
	answer      func(question []byte, reply func(answer []byte))
}

// ID is the member's id.
func (p *Process[C, R]) ID() balsa.NodeID { return p.m.ID }

// Machine is the machine that executes the member's commands. It may be read.
func (p *Process[C, R]) Machine() balsa.StateMachine[C, R] {
	return p.m.Machine.Embedded.(*visitor[C, R]).machine
}

// Clock is what the member's clock shows. It never falls. It goes faster or slower than others, stands still while
// the machine is suspended, and may jump.
func (p *Process[C, R]) Clock() time.Duration { return p.m.Clock() }

// Leader returns the leader that the member knows, or 0, and the term that it is in.
func (p *Process[C, R]) Leader() (balsa.NodeID, balsa.Term) {
	s := p.m.Group.Status()
	return s.Leader, s.Term
}

func (p *Process[C, R]) lives() bool {
	runs := p.m.Up && p.m.Group != nil && p.m.Incarnation == p.incarnation
	return runs && !p.cluster.over && p.cluster.trial.w.Failure == nil
}

// After calls f when a while has passed by the member's clock, or later.
func (p *Process[C, R]) After(d time.Duration, f func()) { p.at(p.m.Clock()+d, f) }

func (p *Process[C, R]) at(due time.Duration, f func()) {
	now, goesOn := p.m.W.Now, p.m.Clocks[len(p.m.Clocks)-1].At // later than now if the clock stands still
	wait := max(0, goesOn-now, p.m.PausedUntil-now) + (due-p.m.Clock())*1000/time.Duration(p.m.Rate) + 1
	p.cluster.After(wait, func() {
		switch {
		case !p.lives():
		case p.m.Paused() || p.m.Clock() < due:
			p.at(due, f)
		default:
			f()
		}
	})
}

// then returns a function that has the process go on with f.
func (p *Process[C, R]) then(f func()) func() {
	return func() {
		if p.lives() {
			p.After(0, f)
		}
	}
}

// Propose is balsa.Node.Propose, except that it gives up after some time.
func (p *Process[C, R]) Propose(command C, then func(R, error)) { p.propose(nil, command, then) }

// Pipeline is a balsa.Pipeline of a process.
type Pipeline[C, R any] struct {
	process *Process[C, R]
	order   host.Order
}

// Pipeline is balsa.Node.Pipeline.
func (p *Process[C, R]) Pipeline() *Pipeline[C, R] { return &Pipeline[C, R]{process: p} }

// Propose is balsa.Pipeline.Propose. It takes any number of commands, and gives each of them up after some time.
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
			p.then(func() {
				var answer R
				if x := t.executed[op.Index]; op.Err == nil && x != nil {
					answer = x.answer
				}
				then(answer, op.Err)
			})()
		}
		client.ClientsOf(t.w).Begin(op)
	})
}

var errNotRead = errors.New("the read has not been confirmed")

// Read is balsa.Node.Read of the level Linearizable, except that it gives up after some time.
func (p *Process[C, R]) Read(then func(error)) {
	w := p.cluster.trial.w
	w.With(p.cluster.rand, func() {
		op := client.ClientsOf(w).Read(-1, p.m, w.Rand.IntN(w.Knobs.Keys), check.Ask{Level: plan.Linearizable})
		op.Done = func(op *client.Operation) {
			p.then(func() {
				if op.Outcome != OutcomeApplied {
					then(errNotRead)
					return
				}
				then(nil)
			})()
		}
		client.ClientsOf(w).Begin(op)
	})
}

// Answer has f answer what other members ask this process.
func (p *Process[C, R]) Answer(f func(question []byte, reply func(answer []byte))) { p.answer = f }

// Ask asks the companion on another member, over the members' network. If the question or the answer is lost, then
// is never called.
func (p *Process[C, R]) Ask(to balsa.NodeID, question []byte, then func(answer []byte)) {
	other := p.cluster.trial.w.Member(to)
	p.cluster.talk(p.m, other, func() {
		o := p.cluster.Process(to)
		if o == nil || o.answer == nil {
			return
		}
		o.then(func() {
			o.answer(question, func(answer []byte) {
				p.cluster.talk(other, p.m, p.then(func() { then(answer) }))
			})
		})()
	})
}

// talk has something arrive at another member, unless the link is cut when it is sent or when it arrives.
func (c *Cluster[C, R]) talk(from, to *cluster.Member, arrives func()) {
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
			arrives()
		}
	})
}

// beside begins what runs beside the machines.
func (t *trial[C, R]) beside() {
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

// Calm implements cluster.Embedder. Companions' clients must end before the run waits for members that lag.
func (t *trial[C, R]) Calm() {
	t.cluster.lacks = t.cluster.companion.Lacks()
	t.cluster.After(companionPoll, t.Calm)
}

// Settle implements cluster.Embedder.
func (t *trial[C, R]) Settle() {
	c := t.cluster
	t.w.Run(t.w.Now+t.w.Patience(), func() bool { return c.lacks == "" })
	if c.over = true; c.lacks != "" {
		t.w.Fail("Liveness", "all faults have been healed for %v, and a companion still lacks %s",
			t.w.Patience(), c.lacks)
	}
}

// companionPoll is how often a companion is asked what it lacks.
const companionPoll = 100 * time.Millisecond

// Accompanied implements cluster.Embedder.
func (t *trial[C, R]) Accompanied() bool { return t.cluster != nil }
