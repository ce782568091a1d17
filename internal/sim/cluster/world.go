package cluster

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// World is one run of a cluster. Everything in it happens in one goroutine, ordered by the embedded Recorder's event
// loop.
type World struct {
	Notes
	Hooks Hooks
	*record.Recorder
	Knobs    plan.Knobs
	Attempt  plan.Attempt
	Embedder Embedder // provides the state machines of an embedder's test; nil if there are only registers

	Chaos    bool          // the fault phase is in progress
	MendedAt time.Duration // when all faults were healed

	Members []*Member // ordered by ID: see Member
	Network *Network

	EmbeddedBytesMax int64 // the largest state size that an embedder's state machine has reported
}

// NewWorld prepares the run of a seed. The initial members are not started yet.
func NewWorld(o plan.Options, a plan.Attempt, gs Embedder, h Hooks) *World {
	w := &World{Hooks: h, Recorder: record.NewRecorder(loop.NewLoop(o.Seed), o), Attempt: a, Embedder: gs, Chaos: true}
	w.Until, w.Over = a.Until, func() { w.Fail(record.Undecided, "the time is over") }
	w.Knobs = plan.DrawKnobs(o, gs != nil, w.Rand)
	if a.Calm {
		w.Knobs.Calm()
	}
	for _, id := range w.Knobs.Raft.Configuration.Voters() {
		w.Members = append(w.Members, newMember(w, id))
		w.Member(id).Standing = IsMember
	}
	for range w.Knobs.Spares {
		m := newMember(w, raft.NodeID(len(w.Members)+1))
		m.Joins = true
		w.Members = append(w.Members, m)
	}
	w.Network = newNetwork(w)
	for _, f := range w.Hooks.Created {
		f(w)
	}
	for _, m := range w.Members {
		w.Servers = append(w.Servers, m.ID)
	}
	w.Describe = func(id raft.NodeID) string { return w.Member(id).String() }
	w.CutLinks = w.Network.cutLinks
	w.Terms = func(id raft.NodeID, s raft.Status) []record.TraceTerm { return w.Hooks.Terms(w.Member(id), s) }
	w.WriteHeader(&w.Knobs)
	if gs != nil {
		gs.Begin(w)
	}
	return w
}

// Member returns the member with the given ID. IDs start at 1.
func (w *World) Member(id raft.NodeID) *Member { return w.Members[id-1] }

// Leader returns the member that leads the latest term, or nil.
func (w *World) Leader() (leader *Member) {
	var term raft.Term
	for _, m := range w.Members {
		if !m.Up {
			continue
		}
		if s := m.Group.Status(); s.Role == raft.Leader && s.Term >= term {
			leader, term = m, s.Term
		}
	}
	return leader
}

// LeavesOut reports whether the run omits decision d, as runs shrunk by package shrink do. Otherwise it counts d as one
// of the run's decisions.
func (w *World) LeavesOut(d plan.Decision) bool {
	if plan.IsLeftOut(&w.Options, d) {
		return true
	}
	switch {
	case plan.IsMessageFault(d): // there are thousands
	case d.Source < 0:
		w.Report.Faults++
	default:
		w.Report.Turns++
	}
	w.Attempt.Decides(d)
	return false
}

// Strikes records that a fault hits the victim, or all members if victim is nil.
func (w *World) Strikes(f plan.Faults, victim *Member) {
	if !w.Chaos {
		return
	}
	if victim != nil {
		w.Struck(f, w.Hooks.Doing(victim))
		return
	}
	var all uint32
	for _, m := range w.Members {
		all |= w.Hooks.Doing(m)
	}
	w.Struck(f, all)
}

// EndFaults ends the fault phase.
func (w *World) EndFaults() {
	if w.Chaos {
		w.Extent.Busy, w.Extent.Lasted = w.Steps, w.Now
	}
	w.Chaos = false
}

// RecoveryMax is the timeout of each liveness check on a healed cluster, in virtual time. It is far more than the
// cluster needs: what has not happened by then never will.
const RecoveryMax = 10 * time.Minute

// Patience returns the liveness timeout: RecoveryMax, or less in the runs that Shrink tries. A stuck cluster is also
// stuck after a minute, which takes a tenth of the time to simulate.
func (w *World) Patience() time.Duration {
	if w.Attempt.Patience > 0 {
		return w.Attempt.Patience
	}
	return RecoveryMax
}
