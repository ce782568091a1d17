package client

import (
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/record"
)

// probeWaitMax is how long a patient caller waits at most before it writes again.
const probeWaitMax = time.Minute

// Probe writes at m again and again until a write is applied there, and then calls served; or until enough says
// that the write is no longer needed. A patient caller's write has no time limit: nothing is lost in a mended
// cluster, so a write that does not end is a fault.
//
// A patient caller whose write was overtaken by a snapshot waits longer each time. Where logs are short and
// snapshots slow, the writes of many such callers are what makes members lag next.
func Probe(w *cluster.World, m *cluster.Member, patient bool, enough func() bool, served func()) {
	c, wait := ClientsOf(w), 100*time.Millisecond
	var try func()
	try = func() {
		switch {
		case enough():
		case !m.Up:
			w.After(wait, try)
		default:
			op := c.Write(-1, m, 0)
			op.Patient = patient
			op.Done = func(op *Operation) {
				if op.Outcome == record.OutcomeApplied {
					served()
					return
				}
				if patient && op.Outcome == record.OutcomeUnknown {
					wait = min(2*wait, probeWaitMax)
				}
				w.After(wait, try)
			}
			c.Begin(op)
		}
	}
	try()
}

// Converged says what still differs between the members of a repaired cluster, or is still in progress; "" if nothing
// does.
func Converged(w *cluster.World) string {
	leader := w.Leader()
	if leader == nil {
		return "nobody leads"
	}
	is := leader.Group.Status()
	for _, p := range is.Peers {
		if p.Probing || p.MatchIndex != is.LastIndex {
			return fmt.Sprintf("the leader does not know what n%d has: %v", p.ID, leader)
		}
	}
	committed := check.CheckerOf(w).CommittedTo()
	for _, m := range check.Cluster(w) {
		if !m.Up {
			return m.String()
		}
		s, requests, calls := m.Group.Status(), operator.Requests.Of(m), Calls.Of(m)
		switch {
		case s.Term != is.Term || s.Leader != leader.ID:
			return "there is no agreement on the leader: " + m.String() + "; " + leader.String()
		case s.AppliedIndex != committed || s.LastIndex != is.LastIndex || s.CommitIndex != s.LastIndex:
			return "a member lags: " + m.String() + "; " + leader.String()
		case len(requests.Handovers) > 0:
			return m.String() + " has a transfer that does not end"
		case len(requests.Wishes) > 0:
			return m.String() + " has a change of the members that does not end"
		case len(calls.Waits) > 0:
			return calls.Waits[0].String() + " has no outcome"
		}
	}
	for _, p := range ClientsOf(w).SessionClients {
		if len(p.Open) > 0 {
			cmd := p.Open[0]
			return fmt.Sprintf("command %d of session %d has no outcome after %d tries",
				cmd.serial, cmd.Session, cmd.tries)
		}
	}
	return ""
}
