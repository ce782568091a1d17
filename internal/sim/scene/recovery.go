package scene

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// The end of each run: all faults are healed, and the cluster must recover.

// DemandService checks that a connected quorum is enough. Some of the other members are down, and their links are cut
// in any direction. The quorum must elect a stable leader and serve clients.
func DemandService(w *cluster.World) {
	core := make(map[raft.NodeID]bool)
	at, cfg := committedConfiguration(w)
	has := func(id raft.NodeID) bool { return core[id] }
	for _, i := range w.Rand.Perm(len(w.Members)) {
		m := w.Members[i]
		healthy := m.Standing == cluster.IsMember && !m.Wiped && !m.Disk.Rotten
		if cfg.IsVoter(m.ID) && healthy && !cluster.Enough(cfg, has) {
			core[m.ID] = true
		}
	}
	if len(core) == len(w.Members) || !cluster.Enough(cfg, has) {
		return
	}
	// A change in progress may need more than this quorum, or a different one.
	if !cfg.AtRest() || !check.CheckerOf(w).ConfigurationsSettled(at) {
		return
	}
	w.EndFaults()
	client.ClientsOf(w).Stopped = true
	operator.EndWishes(w, math.MaxInt64) // another change could make the excluded members necessary
	if !check.CheckerOf(w).ConfigurationsSettled(at) {
		return // a paused member has resumed, and started a change that was requested earlier
	}
	if isolateMajority(w, core); w.Failure != nil {
		return
	}
	w.Logf("a quorum is healed: %v; %v", core, w.Network)
	end, settled := w.Now+w.Patience(), false
	for !settled && w.Now < end && w.Failure == nil {
		before := termsOf(w, core)
		w.Run(w.Now+4*w.Knobs.ElectionTimeout(), nil)
		settled = before == termsOf(w, core)
	}
	served := false
	for _, m := range w.Members {
		if core[m.ID] {
			client.Probe(w, m, false, func() bool { return served }, func() { served = true })
		}
	}
	w.Run(w.Now+w.Patience(), func() bool { return served })
	if (!settled || !served) && !blockedOnIncarnation(w, core) {
		w.Fail("Liveness", "a quorum has been healed for %v, stable term: %v, clients served: %v; %v",
			cluster.RecoveryMax, settled, served, w.Network)
	}
}

// isolateMajority heals the members of core, cuts links of the others, and stops some of those.
func isolateMajority(w *cluster.World, core map[raft.NodeID]bool) {
	w.Network.CutBeyond(core)
	for _, m := range w.Members {
		if m.Up && !core[m.ID] && w.Chance(300) {
			m.Die(cluster.Death{})
		}
		if core[m.ID] {
			operator.Heal(m)
		}
	}
}

// blockedOnIncarnation reports whether the members of core, all of whom are needed, legitimately elect no leader.
//
// Suppose that A was down while B was removed and added again with an empty directory. A takes B for a server that has
// lost its disk, and rejects it. If only B's log can win an election, B needs A's vote and does not get it. Peers
// confirm only a leader's new incarnation (raft/incarnation_confirm.go), and there is no leader. So the members wait
// for a server outside of core.
func blockedOnIncarnation(w *cluster.World, core map[raft.NodeID]bool) bool {
	found := false
	for _, m := range w.Members {
		rejected, longest := false, core[m.ID] && m.Up
		for _, o := range w.Members {
			if o == m || !core[o.ID] || !longest {
				continue
			}
			mine, theirs := &m.Disk.Durable, &o.Disk.Durable
			end, other := mine.At(mine.Last()).Term, theirs.At(theirs.Last()).Term
			longest = o.Up && (end > other || end == other && mine.Last() >= theirs.Last())
			rejected = rejected || longest && m.Recycled && o.Host.Admit(m.ID, m.Identity.Incarnation) != nil
		}
		if longest && !rejected {
			return false // it can be elected
		}
		found = found || longest
	}
	if found {
		w.Logf("the only electable member is rejected by a voter that it needs: %v", core)
	}
	return found
}

// termsOf formats the terms of these members.
func termsOf(w *cluster.World, members map[raft.NodeID]bool) (s string) {
	for _, m := range w.Members {
		if members[m.ID] && m.Up {
			s += fmt.Sprintf("n%d t%d ", m.ID, m.Group.Status().Term)
		}
	}
	return s
}

// Heal ends all faults and starts all members.
func Heal(w *cluster.World) {
	w.EndFaults()
	client.ClientsOf(w).Stopped, client.ClientsOf(w).Calm = true, true
	w.MendedAt = w.Now
	w.Network.Heal()
	w.Logf("everything is mended")
	w.Record(record.TraceLine{Kind: record.TraceMended})
	for _, m := range w.Members {
		if operator.Heal(m); w.Failure != nil {
			return
		}
	}
	operator.EndWishes(w, w.Now)
}

// DemandListed checks that the configuration has the members' current addresses soon after all faults are healed.
func DemandListed(w *cluster.World) {
	if !operator.Operators.Of(w).Moves || w.Failure != nil {
		return
	}
	problem := func() string {
		leader := w.Leader()
		if leader == nil {
			return "there is no leader"
		}
		s := leader.Group.Status()
		for _, listed := range s.Configuration.Members {
			if m := w.Member(listed.ID); listed.Address != m.Address && len(s.Configuration.Members) > 1 {
				return fmt.Sprintf("n%d is at %s, but is listed at %q", m.ID, m.Address, listed.Address)
			}
		}
		if !s.Configuration.AtRest() || s.Configuration.Index > s.CommitIndex {
			return "a membership change is in progress"
		}
		return ""
	}
	w.Run(w.Now+w.Patience(), func() bool { return problem() == "" })
	if why := problem(); why != "" && w.Failure == nil {
		w.Fail("Liveness", "all faults are healed, and %s", why)
	}
	w.ReachIf(record.MovedAndListed, w.Failure == nil)
}

// DemandGone checks that removed servers learn of their removal, and stop. Once all faults are healed they request
// votes, and the responses inform them.
func DemandGone(w *cluster.World) {
	unaware := func() *cluster.Member {
		_, cfg := committedConfiguration(w)
		for _, m := range w.Members {
			if mustLearnOfRemoval(w, m, cfg) {
				return m
			}
		}
		return nil
	}
	w.Run(w.Now+w.Patience(), func() bool {
		fault.Reunite(w.Network)
		return unaware() == nil
	})
	if m := unaware(); w.Failure == nil && m != nil {
		w.Fail("Liveness", "all faults ended %v ago, and n%d has not learned of its removal: %v",
			cluster.RecoveryMax, m.ID, m)
	}
}

// mustLearnOfRemoval reports whether m is running, is not in the committed configuration cfg, and can ask servers that
// know that.
func mustLearnOfRemoval(w *cluster.World, m *cluster.Member, cfg raft.Configuration) bool {
	c := check.CheckerOf(w)
	at, own := c.ConfigurationOnDisk(m)
	// Without a configuration in its log a server waits to become a member, as a new one does.
	if !m.Up || c.IsMember(cfg, m.ID) || m.Joins && at == 0 || c.IsBehindLostLog(m) {
		return false
	}
	// It asks the voters that it knows. They must still be members, with the data directories that it knows.
	responds := func(id raft.NodeID) bool {
		return own.IsVoter(id) && c.IsMember(cfg, id) && m.Host.Admit(id, w.Member(id).Identity.Incarnation) == nil
	}
	if me, ok := own.Member(m.ID); ok && (me.Incarnation == m.Identity.Incarnation || me.Incarnation == 0 && !m.Joins) {
		return slices.ContainsFunc(own.Voters(), responds)
	}
	return m.Disk.Durable.Last() > 0 && len(own.Members) > 0 && cluster.Enough(own, responds)
}

// DemandProgress checks that a healed cluster makes progress: clients are served on each member, pending calls
// complete, all members converge, and a voter of the highest priority leads.
func DemandProgress(w *cluster.World) {
	awaitLeader(w) // the leader's configuration determines the members
	all := check.Cluster(w)
	unserved := make([]bool, len(all))
	for i, m := range all {
		unserved[i] = true
		client.Probe(w, m, true, func() bool { return false }, func() { unserved[i] = false })
	}
	start := w.Now
	w.Run(start+w.Patience(), func() bool { return !slices.Contains(unserved, true) && client.Converged(w) == "" })
	if w.Failure != nil {
		return
	}
	w.Report.Recovery = w.Now - start
	for i, m := range all {
		if unserved[i] {
			w.Fail("Liveness", "all faults ended %v ago, and a client of n%d is not served: %v",
				cluster.RecoveryMax, m.ID, m)
		}
	}
	if problem := client.Converged(w); problem != "" {
		w.Fail("Liveness", "all faults ended %v ago, and %s", cluster.RecoveryMax, problem)
	}
	demandPreferred(w)
}

// demandPreferred checks that a voter of the highest priority becomes the leader.
func demandPreferred(w *cluster.World) {
	preferred := func() bool {
		leader := w.Leader()
		if leader == nil || client.Converged(w) != "" {
			return false
		}
		c := leader.Group.Status().Configuration
		own, _ := c.Member(leader.ID)
		for _, id := range c.Voters() {
			if m, _ := c.Member(id); m.Priority > own.Priority {
				return false
			}
		}
		return true
	}
	// The backoff between transfer attempts grows to 96 election timeouts, and the leader's clock may be slow.
	limit := 100 * w.Knobs.ElectionTimeout()
	if w.Knobs.AutoTransfer { // a voter that was degraded repeatedly is passed over for 600 timeouts
		limit += 700 * max(w.Knobs.ElectionTimeout(), time.Second)
	}
	w.Run(w.Now+limit, preferred)
	if w.Failure == nil && !preferred() {
		w.Fail("Liveness", "without faults, no voter of the highest priority leads: %v", w.Leader())
	}
}

// DemandPeace checks that the cluster is stable without faults. A delayed message from a server that is gone may still
// carry a higher term. Leadership may also move once to a nearer voter. After that nothing may change.
func DemandPeace(w *cluster.World) {
	late := w.Now < w.MendedAt+w.Knobs.LateMax
	transfers := w.TransfersForDistance()
	why := instability(w)
	if why != "" && w.Failure == nil && w.TransfersForDistance() == transfers+1 {
		awaitConverged(w)
		why = instability(w)
	}
	if why != "" && late && w.Failure == nil && fault.OutlastLate(w) != nil {
		awaitConverged(w)
		why = instability(w)
	}
	if why != "" && w.Failure == nil {
		w.Fail("Liveness", "without faults, %s", why)
	}
}

// instability waits for three election timeouts, and describes what has changed meanwhile.
func instability(w *cluster.World) string {
	leader := w.Leader()
	if leader == nil {
		return "there is no leader"
	}
	before, first := leader.Group.Status(), leader.Machine
	w.Run(w.Now+3*w.Knobs.ElectionTimeout(), nil)
	if w.Failure != nil {
		return ""
	}
	for _, m := range check.Cluster(w) {
		s := m.Group.Status()
		if s.Term != before.Term || s.Leader != before.Leader {
			return fmt.Sprintf("n%d no longer follows n%d in term %d: %v", m.ID, before.Leader, before.Term, m)
		}
		if s.Pending > 0 || s.Reads != 0 {
			return fmt.Sprintf("n%d counts %d pending proposals and %d pending reads, but no client waits:"+
				" it would eventually reject new ones: %v", m.ID, s.Pending, s.Reads, m)
		}
		if leak := check.Hoards(m); leak != "" {
			return leak
		}
		if m.Machine.State != first.State || m.Machine.Applied != first.Applied {
			w.Fail("State Machine Safety", "n%d and n%d end in different states", m.ID, before.ID)
		}
	}
	return ""
}
