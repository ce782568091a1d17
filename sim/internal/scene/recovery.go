package scene

import (
	"fmt"
	"math"
	"slices"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/fault"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/record"
)

// The end of each run: everything is mended, and the cluster must recover.

// DemandService checks that a majority whose members hear each other is enough. Some of the other members are
// down, and links from and to them are cut in any direction. The majority must settle on a leader and serve
// clients.
func DemandService(w *cluster.World) {
	core := make(map[raft.NodeID]bool)
	at, cfg := committedConfiguration(w)
	has := func(id raft.NodeID) bool { return core[id] }
	for _, i := range w.Rand.Perm(len(w.Members)) {
		m := w.Members[i]
		isWell := m.Standing == cluster.IsMember && !m.Wiped && !m.Disk.Rotten
		if cfg.IsVoter(m.ID) && isWell && !cluster.Enough(cfg, has) {
			core[m.ID] = true
		}
	}
	if len(core) == len(w.Members) || !cluster.Enough(cfg, has) {
		return
	}
	// A change that is in progress may need more than a majority, or make another majority count.
	if !cfg.AtRest() || !check.CheckerOf(w).ConfigurationsSettled(at) {
		return
	}
	w.EndFaults()
	client.ClientsOf(w).Stopped = true
	operator.EndWishes(w, math.MaxInt64) // another change could make those count that the majority does without
	if !check.CheckerOf(w).ConfigurationsSettled(at) {
		return // a member that was paused has started a change that it was asked for before
	}
	if isolateMajority(w, core); w.Failure != nil {
		return
	}
	w.Tell("a majority is mended: %v; %v", core, w.Network)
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
	if (!settled || !served) && !lacksVouching(w, core) {
		w.Fail("Liveness", "a majority is mended for %v, settled: %v, clients served: %v; %v",
			cluster.RecoveryMax, settled, served, w.Network)
	}
}

// isolateMajority mends the members of core, cuts links of the others, and ends some of these.
func isolateMajority(w *cluster.World, core map[raft.NodeID]bool) {
	w.Network.CutBeyond(core)
	for _, m := range w.Members {
		if m.Up && !core[m.ID] && w.Chance(300) {
			m.Die(cluster.Death{})
		}
		if core[m.ID] {
			operator.Mend(m)
		}
	}
}

// lacksVouching reports whether the members of core, all of whom are needed, rightly elect nobody.
//
// Suppose that A was away while B was removed and added again with an empty directory. A takes B for a server that
// has lost its disk, and rejects it. If B alone has a log that is long enough to be elected, B needs A's vote and
// does not get it. Others can tell A only of a leader's new directory (raft/vouch.go), and nobody leads. So the
// members wait for a server outside of core.
func lacksVouching(w *cluster.World, core map[raft.NodeID]bool) bool {
	found := false
	for _, m := range w.Members {
		refused, longest := false, core[m.ID] && m.Up
		for _, o := range w.Members {
			if o == m || !core[o.ID] || !longest {
				continue
			}
			mine, theirs := &m.Disk.Durable, &o.Disk.Durable
			end, other := mine.At(mine.Last()).Term, theirs.At(theirs.Last()).Term
			longest = o.Up && (end > other || end == other && mine.Last() >= theirs.Last())
			refused = refused || longest && m.Recycled && o.Host.Admit(m.ID, m.Identity.Incarnation) != nil
		}
		if longest && !refused {
			return false // it can be elected
		}
		found = found || longest
	}
	if found {
		w.Tell("who alone can be elected is not known yet by one whose vote it needs: %v", core)
	}
	return found
}

// termsOf is a text with the terms of these members.
func termsOf(w *cluster.World, of map[raft.NodeID]bool) (s string) {
	for _, m := range w.Members {
		if of[m.ID] && m.Up {
			s += fmt.Sprintf("n%d t%d ", m.ID, m.Group.Status().Term)
		}
	}
	return s
}

// Mend ends everything that goes wrong and starts all members.
func Mend(w *cluster.World) {
	w.EndFaults()
	client.ClientsOf(w).Stopped, client.ClientsOf(w).Calm = true, true
	w.MendedAt = w.Now
	w.Network.Mend()
	w.Tell("everything is mended")
	w.Record(record.TraceLine{Kind: record.TraceMended})
	for _, m := range w.Members {
		if operator.Mend(m); w.Failure != nil {
			return
		}
	}
	operator.EndWishes(w, w.Now)
}

// DemandListed checks that the configuration has the members' current addresses soon after everything was mended.
func DemandListed(w *cluster.World) {
	if !operator.Operators.Of(w).Moves || w.Failure != nil {
		return
	}
	astray := func() string {
		leader := w.Leader()
		if leader == nil {
			return "nobody leads"
		}
		s := leader.Group.Status()
		for _, of := range s.Configuration.Members {
			if m := w.Member(of.ID); of.Address != m.Address && len(s.Configuration.Members) > 1 {
				return fmt.Sprintf("n%d is at %s, and the members know it at %q", m.ID, m.Address, of.Address)
			}
		}
		if !s.Configuration.AtRest() || s.Configuration.Index > s.CommitIndex {
			return "the members are being changed"
		}
		return ""
	}
	w.Run(w.Now+w.Patience(), func() bool { return astray() == "" })
	if why := astray(); why != "" && w.Failure == nil {
		w.Fail("Liveness", "everything is mended, and %s", why)
	}
	w.ReachIf(record.MovedAndListed, w.Failure == nil)
}

// DemandGone checks that servers that were removed and do not know it are told so, and stop. Once everything is
// repaired they ask the others for votes, and hear it in the response.
func DemandGone(w *cluster.World) {
	unaware := func() *cluster.Member {
		_, cfg := committedConfiguration(w)
		for _, m := range w.Members {
			if mustHearOfRemoval(w, m, cfg) {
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
		w.Fail("Liveness", "everything is mended for %v, and n%d is no member and does not know it: %v",
			cluster.RecoveryMax, m.ID, m)
	}
}

// mustHearOfRemoval reports whether m runs, is no member by the committed configuration cfg, and can ask servers that
// know it.
func mustHearOfRemoval(w *cluster.World, m *cluster.Member, cfg raft.Configuration) bool {
	c := check.CheckerOf(w)
	at, own := c.ConfigurationOnDisk(m)
	// Without a configuration in its log a server waits to become a member, as a new one does.
	if !m.Up || c.IsMember(cfg, m.ID) || m.Joins && at == 0 || c.LacksFormer(m) {
		return false
	}
	// It asks the voters that it knows. They must still be members, with the data directories that it knows.
	responds := func(id raft.NodeID) bool {
		return own.IsVoter(id) && c.IsMember(cfg, id) && m.Host.Admit(id, w.Member(id).Identity.Incarnation) == nil
	}
	if is, ok := own.Member(m.ID); ok && (is.Incarnation == m.Identity.Incarnation || is.Incarnation == 0 && !m.Joins) {
		return slices.ContainsFunc(own.Voters(), responds)
	}
	return m.Disk.Durable.Last() > 0 && len(own.Members) > 0 && cluster.Enough(own, responds)
}

// DemandProgress checks that a mended cluster goes on: clients are served on each member, calls that waited have
// ended, all members reach the same state, and a voter of the highest priority leads.
func DemandProgress(w *cluster.World) {
	awaitLeader(w) // the leader says which servers are members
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
			w.Fail("Liveness", "everything is mended for %v, and a client of n%d is not served: %v",
				cluster.RecoveryMax, m.ID, m)
		}
	}
	if problem := client.Converged(w); problem != "" {
		w.Fail("Liveness", "everything is mended for %v, and %s", cluster.RecoveryMax, problem)
	}
	demandPreferred(w)
}

// demandPreferred checks that a voter of the highest priority comes to lead.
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
	// The pauses between two attempts grow to 96 election timeouts, and the leader's clock may be slow.
	w.Run(w.Now+100*w.Knobs.ElectionTimeout(), preferred)
	if w.Failure == nil && !preferred() {
		w.Fail("Liveness", "nothing is wrong, and no voter of the highest priority leads: %v", w.Leader())
	}
}

// DemandPeace checks that nothing changes when nothing is wrong. A message that is late may still bring a later
// term, of a server that is gone. After the last such message nothing may change.
func DemandPeace(w *cluster.World) {
	late := w.Now < w.MendedAt+w.Knobs.LateMax
	why := unrest(w)
	if why != "" && late && w.Failure == nil && fault.OutlastLate(w) != nil {
		awaitConverged(w)
		why = unrest(w)
	}
	if why != "" && w.Failure == nil {
		w.Fail("Liveness", "nothing is wrong, and %s", why)
	}
}

// unrest waits for three election timeouts, and says what has changed meanwhile.
func unrest(w *cluster.World) string {
	leader := w.Leader()
	if leader == nil {
		return "nobody leads"
	}
	before, first := leader.Group.Status(), leader.Machine
	w.Run(w.Now+3*w.Knobs.ElectionTimeout(), nil)
	if w.Failure != nil {
		return ""
	}
	for _, m := range check.Cluster(w) {
		s := m.Group.Status()
		if s.Term != before.Term || s.Leader != before.Leader {
			return fmt.Sprintf("n%d gives up n%d as leader of term %d: %v", m.ID, before.Leader, before.Term, m)
		}
		if s.Pending > 0 || s.Reads != 0 {
			return fmt.Sprintf("n%d counts %d proposals and %d reads that wait, and nobody does:"+
				" it would refuse others sooner or later: %v", m.ID, s.Pending, s.Reads, m)
		}
		if hoard := check.Hoards(m); hoard != "" {
			return hoard
		}
		if m.Machine.State != first.State || m.Machine.Applied != first.Applied {
			w.Fail("State Machine Safety", "n%d and n%d end in different states", m.ID, before.ID)
		}
	}
	return ""
}
