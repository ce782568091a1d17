package client

import (
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/record"
)

// probeWaitMax caps the backoff between the writes of a probe that has no timeout.
const probeWaitMax = time.Minute

// Probe writes on m repeatedly until a write is applied there, and then calls served. It stops early if enough returns
// true. With noTimeout the writes never time out: a healed cluster loses nothing, so a write that hangs is a bug.
//
// With noTimeout it also backs off each time a snapshot overtakes its write. With short logs and slow snapshots, the
// writes of many probes would otherwise make members lag again.
func Probe(w *cluster.World, m *cluster.Member, noTimeout bool, enough func() bool, served func()) {
	c, wait := ClientsOf(w), 100*time.Millisecond
	var try func()
	try = func() {
		switch {
		case enough():
		case !m.Up:
			w.After(wait, try)
		default:
			op := c.Write(-1, m, 0)
			op.Patient = noTimeout
			op.Done = func(op *Operation) {
				if op.Outcome == record.OutcomeApplied {
					served()
					return
				}
				if noTimeout && op.Outcome == record.OutcomeUnknown {
					wait = min(2*wait, probeWaitMax)
				}
				w.After(wait, try)
			}
			c.Register(op)
		}
	}
	try()
}

// Converged describes what still differs between the members of a healed cluster, or is still in progress. It returns
// "" if they have converged.
func Converged(w *cluster.World) string {
	leader := w.Leader()
	if leader == nil {
		return "there is no leader"
	}
	is := leader.Group.Status()
	for _, p := range is.Peers {
		if p.Probing || p.MatchIndex != is.LastIndex {
			return fmt.Sprintf("the leader does not know that n%d has caught up: %v", p.ID, leader)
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
			return "members disagree on the leader: " + m.String() + "; " + leader.String()
		case s.AppliedIndex != committed || s.LastIndex != is.LastIndex || s.CommitIndex != s.LastIndex:
			return "a member lags: " + m.String() + "; " + leader.String()
		case len(requests.TransferRequests) > 0:
			return m.String() + " has a pending leadership transfer"
		case len(requests.Wishes) > 0:
			return m.String() + " has a pending membership change"
		case len(calls.Waits) > 0:
			return calls.Waits[0].String() + " has no outcome"
		}
	}
	for _, p := range ClientsOf(w).SessionClients {
		if len(p.Open) > 0 {
			cmd := p.Open[0]
			return fmt.Sprintf("command %d of session %d has no outcome after %d attempts",
				cmd.serial, cmd.Session, cmd.tries)
		}
	}
	return ""
}
