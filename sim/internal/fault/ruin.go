package fault

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/record"
)

// MayLose reports whether a member may lose its directory without harm to what was acknowledged. At most one voter is
// without its directory at a time, and the others must know which directory it had.
//
// Two dangers are known, and nothing can be done about them. If a server was never heard of since the first
// election, its empty directory can pass for the right one. And a majority of the first members, if they know
// nothing, bootstrap the cluster again.
func MayLose(w *cluster.World, m *cluster.Member) bool {
	return !operator.WouldBeginAnew(w, m) && mayBeLost(w, m, nil)
}

// mayBeLost is MayLose, but the cluster may bootstrap again. Servers that are forgiven need not know which directory m
// had.
func mayBeLost(w *cluster.World, m *cluster.Member, forgiven []*cluster.Member) bool {
	c := check.CheckerOf(w)
	at, cfg := c.CommittedConfiguration(c.CommittedTo())
	known, ok := cfg.Member(m.ID)
	if len(operator.Impaired(w)) > 0 || !ok || m.Standing != cluster.IsMember || lacksState(w, m) {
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
		if o != m && of.Incarnation != known.Incarnation && !slices.Contains(forgiven, o) {
			return false
		}
	}
	return known.Incarnation != 0 && known.Incarnation == m.Identity.Incarnation
}

// lacksState reports whether the state machine of another member than m may have lost the only copy of its state.
func lacksState(w *cluster.World, m *cluster.Member) bool {
	return cluster.KeepAlone(w) && slices.ContainsFunc(w.Members, func(o *cluster.Member) bool {
		return o != m && cluster.HadRot(o)
	})
}

// IsAtRisk reports whether the intact members are no quorum: either rot has no bound in this run, or the members have
// become fewer since.
func IsAtRisk(w *cluster.World) bool { return !soundSuffice(w) }

// IsRuined waits until a quorum has healed after the faults, and reports whether it does not. That is excused only
// if no member can get the next entry that it lacks.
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
			w.Fail("Liveness", "all faults have ended, and n%d does not heal: %v; %v", m.ID, check.Unhealed(m), m)
		}
	}
	return true
}

// soundSuffice reports whether the servers whose directories are neither lost nor corrupt are a majority by each
// configuration that may be in force: the last that is committed, later ones in a log that has it, what these are
// to become, and what an operator has asked for.
//
// They may not suffice although corruption has a bound. One voter of three may be corrupt. If a change was in progress,
// it may leave two voters, one of them that one, and what it has lost may have no other copy.
func soundSuffice(w *cluster.World) bool {
	lost := operator.Impaired(w)
	if len(lost) == 0 {
		return true
	}
	sound := func(id raft.NodeID) bool { return !slices.Contains(lost, id) }
	for _, m := range w.Members {
		for _, ch := range operator.Requests.Of(m).Wishes { // a member that was paused has not taken it up yet
			voters := check.VotersOf(ch.Want)
			if len(voters) > 0 && !cluster.Enough(raft.NewConfiguration(voters...), sound) {
				return false
			}
		}
	}
	return !slices.ContainsFunc(check.CheckerOf(w).MayBeInForce(), func(cfg raft.Configuration) bool {
		return !cluster.Enough(cfg, sound)
	})
}

// EndRuined ends a run in which too much is corrupt. All members that can be started are, and are asked for reads:
// no response may be wrong. Nothing is demanded to go on.
func EndRuined(w *cluster.World) {
	const reads = 3 // of each member
	c := client.ClientsOf(w)
	w.EndFaults()
	c.Stopped = true
	w.Network.Mend()
	for _, m := range w.Members {
		if m.Up && m.Disk.Rotten {
			m.Die(cluster.Death{})
		}
		operator.Mend(m)
	}
	for _, m := range w.Members {
		for range reads {
			if m.Up {
				c.Ask(m, check.Ask{})
			}
		}
	}
	w.Run(w.Now+10*w.Knobs.ElectionTimeout(), nil)
	for _, p := range c.SessionClients { // commands that are still tried may have taken effect
		for _, cmd := range p.Open {
			c.History = append(c.History, cmd.Operation)
		}
	}
	w.Reach(record.Ruined)
}
