package fault

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// MayLose reports whether a member may lose its data directory without endangering acknowledged writes. Only one voter
// at a time may be without its directory, and the others must have recorded its incarnation.
//
// That is an assumption in docs/guarantees.md. To a voter without a committed record of an initial member's directory,
// an empty one looks like that member's first start. And a quorum of the initial members with no state bootstraps the
// cluster again.
func MayLose(w *cluster.World, m *cluster.Member) bool {
	return !operator.WouldBootstrapAgain(w, m) && mayBeLost(w, m, nil)
}

// mayBeLost is like MayLose, but allows a second bootstrap. The exempt servers need not have recorded m's incarnation.
func mayBeLost(w *cluster.World, m *cluster.Member, exempt []*cluster.Member) bool {
	c := check.CheckerOf(w)
	at, cfg := c.CommittedConfiguration(c.CommittedTo())
	known, ok := cfg.Member(m.ID)
	if len(operator.Impaired(w)) > 0 || !ok || m.Standing != cluster.IsMember || otherLostState(w, m) {
		return false
	}
	if len(cfg.Voters()) < 3 || !cfg.AtRest() || !c.ConfigurationsSettled(at) {
		return false
	}
	for _, id := range cfg.Voters() {
		o := w.Member(id)
		if o.Standing != cluster.IsMember {
			return false
		}
		_, has := c.ConfigurationOnDisk(o)
		of, _ := has.Member(m.ID)
		committed, _ := c.CommittedOnDisk(o).Member(m.ID)
		isRecorded := of.Incarnation == known.Incarnation && committed.Incarnation != 0
		if o != m && !isRecorded && !slices.Contains(exempt, o) {
			return false
		}
	}
	return known.Incarnation != 0 && known.Incarnation == m.Identity.Incarnation
}

// otherLostState reports whether the state machine of a member other than m may have lost its only copy of the state.
func otherLostState(w *cluster.World, m *cluster.Member) bool {
	return cluster.KeepAlone(w) && slices.ContainsFunc(w.Members, func(o *cluster.Member) bool {
		return o != m && cluster.HadRot(o)
	})
}

// IsAtRisk reports whether the intact members are not a quorum: either corruption is unlimited in this run, or the
// cluster has shrunk since.
func IsAtRisk(w *cluster.World) bool { return !hasIntactQuorum(w) }

// IsRuined waits for a quorum to heal after the fault phase, and reports whether it fails to. That is allowed only if
// no member can obtain its next missing entry.
func IsRuined(w *cluster.World) bool {
	repairs := func(m *cluster.Member) bool { return m.Disk.Rotten && m.Standing == cluster.IsMember }
	for end := w.Now + w.Patience()/2; w.Now < end && w.Failure == nil && IsAtRisk(w); {
		if !slices.ContainsFunc(w.Members, repairs) {
			break
		}
		w.Run(w.Now+time.Second, nil)
	}
	if !IsAtRisk(w) {
		return false
	}
	for _, m := range check.Cluster(w) {
		if repairs(m) && m.Up && check.CanHeal(m) {
			w.Fail("Liveness", "all faults have ended, but n%d does not heal: %v; %v", m.ID, check.Unhealed(m), m)
		}
	}
	return true
}

// hasIntactQuorum reports whether the servers whose directories are neither lost nor corrupt are a quorum of every
// configuration that may be in effect: the last committed one, later ones in a log that has it, their targets, and
// those that an operator has requested.
//
// This can be false even if corruption is limited. One voter of three may be corrupt. A change in progress may then
// leave two voters, including that one, and what it has lost may have no other copy.
func hasIntactQuorum(w *cluster.World) bool {
	lost := operator.Impaired(w)
	if len(lost) == 0 {
		return true
	}
	intact := func(id raft.NodeID) bool { return !slices.Contains(lost, id) }
	for _, m := range w.Members {
		for _, ch := range operator.Requests.Of(m).Wishes { // a paused member has not processed the request yet
			voters := check.VotersOf(ch.Want)
			if len(voters) > 0 && !cluster.Enough(raft.NewConfiguration(voters...), intact) {
				return false
			}
		}
	}
	return !slices.ContainsFunc(check.CheckerOf(w).MayBeInForce(), func(cfg raft.Configuration) bool {
		return !cluster.Enough(cfg, intact)
	})
}

// EndRuined ends a run with too much corruption to recover. It starts all members that can start, and reads from them.
// No response may be wrong, but liveness is not required.
func EndRuined(w *cluster.World) {
	const reads = 3 // per member
	c := client.ClientsOf(w)
	w.EndFaults()
	c.Stopped = true
	w.Network.Heal()
	for _, m := range w.Members {
		if m.Up && m.Disk.Rotten {
			m.Die(cluster.Death{})
		}
		operator.Heal(m)
	}
	for _, m := range w.Members {
		for range reads {
			if m.Up {
				c.Ask(m, check.Ask{})
			}
		}
	}
	w.Run(w.Now+10*w.Knobs.ElectionTimeout(), nil)
	for _, p := range c.SessionClients { // commands that are still being retried may have taken effect
		for _, cmd := range p.Open {
			c.History = append(c.History, cmd.Operation)
		}
	}
	w.Reach(record.Ruined)
}
