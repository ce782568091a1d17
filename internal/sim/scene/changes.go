package scene

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Scenes with interrupted membership changes.

// demandChanging checks that a cluster makes progress when servers are lost in the middle of a membership change.
//
// The leader is isolated during the change, and as many servers as possible are lost permanently. The remaining servers
// are a quorum in every configuration that may be in effect. So they must be able to elect a leader under any of these,
// serve clients, and finish the change. The member that has the latest configuration may not be in it (figure 4.6), and
// a voter in it may not know yet that it is one.
func demandChanging(w *cluster.World) {
	leader := w.Leader()
	at, cfg := committedConfiguration(w)
	c := check.CheckerOf(w)
	if !cfg.AtRest() || !c.ConfigurationsSettled(at) || !c.IsMember(cfg, leader.ID) {
		return
	}
	want := operator.Wants(leader)
	if w.Chance(700) {
		want = operator.WithAnother(w, want)
	}
	if i := slices.IndexFunc(want, func(m raft.Member) bool { return m.ID == leader.ID }); w.Chance(700) {
		want = slices.Delete(want, i, i+1)
	} else if i = w.Rand.IntN(len(want)); w.Chance(500) {
		want = slices.Delete(want, i, i+1)
	}
	if !slices.ContainsFunc(want, func(m raft.Member) bool { return m.Suffrage == raft.Voter }) {
		return
	}
	// Change all members at once. One at a time, a server that starts late would shrink the configuration for a while,
	// and the remaining servers might not be a quorum of it.
	operator.WishFor(leader, want, false, 0)
	w.Run(w.Now+w.Patience()/10, drawChangePhase(w, leader, at))
	if w.Failure == nil {
		loseDuringChange(w, leader)
	}
	endChange(w)
}

// drawChangePhase returns a condition for a random phase of a change: the leader has an uncommitted configuration that
// is joint, or the final one, or any. The change starts after the configuration at index at.
func drawChangePhase(w *cluster.World, leader *cluster.Member, at raft.Index) func() bool {
	step := w.Rand.IntN(4)
	return func() bool {
		if !leader.Up {
			return true
		}
		s := leader.Group.Status()
		c := s.Configuration
		if c.Index <= max(at, s.CommitIndex) {
			return false
		}
		switch step {
		case 0:
			return true
		case 1:
			return c.Joint()
		}
		return c.AtRest()
	}
}

// loseDuringChange stops some servers permanently, isolates the leader for a while, and checks that the rest make
// progress.
func loseDuringChange(w *cluster.World, leader *cluster.Member) {
	if !leader.Up {
		return // it has been removed
	}
	gone := drawLost(w, leader)
	if len(gone) == 0 {
		return
	}
	w.Network.LeaveAlone(leader)
	for _, m := range w.Members {
		if gone[m.ID] && m.Up {
			m.Die(cluster.Death{})
		}
	}
	w.Logf("n%d is cut off, and these servers are lost: %v", leader.ID, gone)
	if w.Chance(300) {
		leader.Die(cluster.Death{})
	}
	w.Run(w.Now+loop.Between(w.Rand, 0, 2*w.Knobs.ElectionTimeout()), nil)
	if w.Failure != nil {
		return
	}
	leader.Restart()
	w.Network.Heal()
	served := false
	for _, m := range w.Members {
		if !gone[m.ID] {
			client.Probe(w, m, false, func() bool { return served }, func() { served = true })
		}
	}
	ended := func() bool { return changeEnded(w, gone) }
	w.Run(w.Now+w.Patience(), func() bool { return served && ended() })
	if w.Failure == nil && !(served && ended()) {
		wasServed := served
		served = true // stops the probes
		w.Fail("Liveness", "without %v the servers are a quorum in every configuration,"+
			" but after %v clients served: %v, change ended: %v; %v; %v",
			gone, cluster.RecoveryMax, wasServed, ended(), w.Leader(), w.Members)
	}
	w.ReachIf(record.GoesOnChanging, w.Failure == nil)
}

// changeEnded reports whether a change has finished, or is blocked on promoting a learner that is lost.
func changeEnded(w *cluster.World, gone map[raft.NodeID]bool) bool {
	l := w.Leader()
	if l == nil {
		return false
	}
	c := l.Group.Status().Configuration
	waits := slices.ContainsFunc(c.Members, func(m raft.Member) bool {
		return m.Suffrage == raft.Learner && m.Target == raft.Voter &&
			(gone[m.ID] || w.Member(m.ID).Standing != cluster.IsMember)
	})
	return c.AtRest() && c.Index <= l.Group.Status().CommitIndex || waits
}

// drawLost draws a maximal set of servers to lose, without the leader: one more would break the quorum of some
// configuration that may be in effect.
func drawLost(w *cluster.World, leader *cluster.Member) map[raft.NodeID]bool {
	var candidates []*cluster.Member
	for _, i := range w.Rand.Perm(len(w.Members)) {
		if m := w.Members[i]; m != leader {
			candidates = append(candidates, m)
		}
	}
	return maxLosable(w, candidates)
}

// maxLosable returns as many of the candidates as can be lost, preferring the first. The rest are a quorum in every
// configuration that may be in effect.
func maxLosable(w *cluster.World, candidates []*cluster.Member) map[raft.NodeID]bool {
	c := check.CheckerOf(w)
	gone, cfgs := make(map[raft.NodeID]bool), c.MayBeInForce()
	for _, m := range candidates {
		isIn := func(cfg raft.Configuration) bool { return c.IsMember(cfg, m.ID) }
		if m.Standing != cluster.IsMember || !slices.ContainsFunc(cfgs, isIn) {
			continue
		}
		gone[m.ID] = true
		remains := func(id raft.NodeID) bool { return !gone[id] && w.Member(id).Standing == cluster.IsMember }
		if slices.ContainsFunc(cfgs, func(cfg raft.Configuration) bool { return !cluster.Enough(cfg, remains) }) {
			delete(gone, m.ID)
		}
	}
	return gone
}

// demandLateVoter checks that a server votes even if it does not know yet that it is a voter.
//
// A learner is promoted. Before it learns of that, the leader is lost permanently, with as many others as possible. The
// servers that know of the change cannot elect a leader without its vote, and only a leader can send it the change.
func demandLateVoter(w *cluster.World) {
	late := makeLearner(w)
	if w.Failure != nil || late == nil {
		return
	}
	awaitConverged(w)
	leader := w.Leader()
	if w.Failure != nil || leader == nil || leader == late {
		return
	}
	votes := func(cfg raft.Configuration) bool { return cfg.IsVoter(late.ID) }
	dropOnArrival(w, func(p cluster.Packet, to raft.NodeID, m raft.Message) bool {
		sent, ok := m.(raft.AppendEntries)
		return ok && p.From == leader.ID && to == late.ID && slices.ContainsFunc(sent.Entries, func(e raft.Entry) bool {
			cfg, err := raft.DecodeConfiguration(e.Data)
			return e.Type == raft.EntryConfiguration && err == nil && votes(cfg)
		})
	})
	want := operator.Wants(leader)
	for i := range want {
		if want[i].ID == late.ID {
			want[i].Suffrage = raft.Voter
		}
	}
	operator.WishFor(leader, want, false, 0)
	atRest := w.Chance(500)
	knows := func(m *cluster.Member) bool {
		_, cfg := check.CheckerOf(w).ConfigurationOnDisk(m)
		return votes(cfg) && (cfg.AtRest() || !atRest)
	}
	others := slices.DeleteFunc(check.Voters(w), func(m *cluster.Member) bool { return m == leader || m == late })
	w.Run(w.Now+w.Patience()/10, func() bool { return !leader.Up || slices.ContainsFunc(others, knows) })
	if w.Failure == nil && leader.Up && slices.ContainsFunc(others, knows) {
		electWith(w, late, leader, others)
	}
	clearFilters(w)
	for _, m := range w.Members {
		m.Restart()
	}
	operator.EndWishes(w, w.Now)
	if w.Failure == nil {
		operator.SettleMembers(w)
	}
}

// makeLearner makes a server a learner and returns it: a spare server if there is one, or else a member. It returns nil
// if there is neither.
func makeLearner(w *cluster.World) (late *cluster.Member) {
	leader, c := w.Leader(), check.CheckerOf(w)
	_, cfg := committedConfiguration(w)
	for _, i := range w.Rand.Perm(len(w.Members)) {
		switch m := w.Members[i]; {
		case m == leader:
		case !c.IsMember(cfg, m.ID) && operator.MayComeBack(m):
			late = m
			w.After(0, func() { operator.Install(m) })
		case c.IsMember(cfg, m.ID) && late == nil:
			late = m
		}
	}
	if late == nil {
		return nil
	}
	demandMembers(w, func(want []raft.Member) []raft.Member {
		i := slices.IndexFunc(want, func(m raft.Member) bool { return m.ID == late.ID })
		if i < 0 {
			return append(want, raft.Member{ID: late.ID, Suffrage: raft.Learner})
		}
		want[i].Suffrage = raft.Learner
		return want
	})
	return late
}

// electWith permanently stops the leader and as many of the others as possible, and checks that clients are served.
func electWith(w *cluster.World, late, leader *cluster.Member, others []*cluster.Member) {
	slices.SortStableFunc(others, func(a, b *cluster.Member) int {
		return int(b.Disk.Durable.Last()) - int(a.Disk.Durable.Last())
	})
	gone := maxLosable(w, append([]*cluster.Member{leader}, others[1:]...)) // the one with the longest log stays
	if !gone[leader.ID] {
		return
	}
	var rest []*cluster.Member
	for _, m := range w.Members {
		if gone[m.ID] && m.Up {
			m.Die(cluster.Death{})
		} else if m.Up {
			rest = append(rest, m)
		}
	}
	_, latest := check.CheckerOf(w).ConfigurationOnDisk(others[0])
	_, own := check.CheckerOf(w).ConfigurationOnDisk(late)
	withoutLate := func(id raft.NodeID) bool { return id != late.ID && !gone[id] }
	needed := !own.IsVoter(late.ID) && !cluster.Enough(latest, withoutLate)
	w.Logf("these servers are lost: %v; n%d is a voter, and knows it: %v", gone, late.ID, own.IsVoter(late.ID))
	if served := serveClients(w, rest, w.Patience()); w.Failure == nil && !served {
		w.Fail("Liveness", "without %v the servers are a quorum in every configuration, but serve no clients for %v;"+
			" n%d was made a voter, and knows it: %v; %v",
			gone, cluster.RecoveryMax, late.ID, own.IsVoter(late.ID), rest)
	}
	w.ReachIf(record.LateVoterVotes, w.Failure == nil && needed)
}

// demandRejectionIsFinal checks that a rejected membership change never starts.
//
// A follower forwards a change, which is rejected because a voter that it needs is unreachable. A delayed duplicate of
// the request arrives when that voter is reachable again. The duplicate must have no effect: the operator was told that
// nothing has changed.
func demandRejectionIsFinal(w *cluster.World) {
	leader := w.Leader()
	others := slices.DeleteFunc(check.Voters(w), func(m *cluster.Member) bool { return m == leader })
	w.Rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	follower, silent := others[0], others[1]
	w.Network.LeaveAlone(silent)
	w.Run(w.Now+2*w.Knobs.ElectionTimeout(), nil)
	if w.Failure != nil || !follower.Up {
		return
	}
	want := []raft.Member{{ID: leader.ID, Suffrage: raft.Voter}, {ID: silent.ID, Suffrage: raft.Voter}}
	operator.WishFor(follower, want, false, 0)
	change := operator.Requests.Of(follower).Wishes[len(operator.Requests.Of(follower).Wishes)-1].ID
	rejected := func() bool { return check.CheckerOf(w).Configurations.Rejected[change] }
	w.Run(w.Now+w.Patience()/10, rejected)
	duplicate, term := requestFor(w.Network, leader, change), leader.Group.Status().Term
	w.Network.Heal()
	awaitConverged(w)
	w.Run(w.Now+w.Knobs.ElectionTimeout(), nil) // until the leader hears from the silent voter, too
	s := leader.Group.Status()
	if w.Failure == nil && rejected() && duplicate != nil && s.Role == raft.Leader && s.Term == term {
		w.Logf("a duplicate of the rejected change arrives at n%d, which reaches n%d again", leader.ID, silent.ID)
		w.Network.Arrive(*duplicate, leader.ID)
		w.Run(w.Now+3*w.Knobs.ElectionTimeout(), nil)
		w.ReachIf(record.RejectedStays, w.Failure == nil)
	}
	endChange(w)
}

// requestFor returns the last packet that forwarded a change to the leader, or nil if it is no longer recorded.
func requestFor(n *cluster.Network, leader *cluster.Member, change uint64) *cluster.Packet {
	for _, p := range slices.Backward(n.Sent[leader.ID-1]) {
		packet, err := wire.DecodePacket(slices.Clone(p.Bytes))
		if fwd, ok := packet.Message.(raft.ForwardChange); err == nil && ok && fwd.Change.ID == change {
			return &p
		}
	}
	return nil
}

// demandOldMajority checks that a leader steps down if it starts to remove a majority of the voters, and loses contact
// with them before that is committed. The old voters never learn of the change, and elect another leader.
func demandOldMajority(w *cluster.World) {
	leader, voters := w.Leader(), check.Voters(w)
	cfg := leader.Group.Configuration().Configuration
	term := leader.Group.Status().Term
	started := func(c raft.ConfigurationAt) bool {
		s := leader.Group.Status()
		// In a later term, another leader may have replicated the change in between.
		return c.Joint() && c.Index > s.CommitIndex && s.Term == term
	}
	if shrinkToLeader(w, leader, started) {
		w.Network.LeaveAlone(leader)
		w.Network.SeveredAt = w.Now // drop the change, which is in flight to voters that must not receive it
		w.Logf("n%d is a majority of the new voters, and hears none of the old ones; %v", leader.ID, w.Network)
		expectStepDown(w, leader)
		if w.Failure == nil {
			w.Reach(record.OldMajorityGoesOn)
			demandNextLeader(w, leader, voters, cfg)
		}
	}
	endChange(w)
}

// demandAlone checks that a leader completes all reads when its own change makes it the only member, and the others are
// shut down immediately. Clients read on it throughout.
func demandAlone(w *cluster.World) {
	leader, reading := w.Leader(), true
	var read func()
	read = func() {
		if reading && leader.Up && w.Knobs.ReadPart > 0 {
			client.ClientsOf(w).Register(client.ClientsOf(w).Read(-1, leader, 0, check.Ask{Level: plan.Linearizable}))
			w.After(5*time.Millisecond, read)
		}
	}
	read()
	if alone := shrinkToLeader(w, leader, func(c raft.ConfigurationAt) bool { return len(c.Members) == 1 }); alone {
		w.Network.LeaveAlone(leader)
		w.Network.SeveredAt = w.Now // no more responses arrive
		w.Logf("n%d is all that is left", leader.ID)
		w.Reach(record.ReadsAlone)
	}
	reading = false
	w.Run(w.Now+w.Patience(), func() bool { return len(client.Calls.Of(leader).Waits) == 0 })
	if w.Failure == nil && leader.Up && len(client.Calls.Of(leader).Waits) > 0 {
		w.Fail("Liveness", "a change made n%d the only member, and after %v, %v still has no response: %v",
			leader.ID, cluster.RecoveryMax, client.Calls.Of(leader).Waits[0], leader)
	}
	endChange(w)
}

// shrinkToLeader asks the leader to remove all other members, and waits until it has a configuration of that change for
// which ready holds. It reports whether that happened.
func shrinkToLeader(w *cluster.World, leader *cluster.Member, ready func(raft.ConfigurationAt) bool) bool {
	at, cfg := committedConfiguration(w)
	if !cfg.AtRest() || !check.CheckerOf(w).ConfigurationsSettled(at) || !cfg.IsVoter(leader.ID) {
		return false
	}
	operator.WishFor(leader, []raft.Member{{ID: leader.ID, Suffrage: raft.Voter}}, false, 0)
	shrunk := func() bool {
		c := leader.Group.Configuration()
		// If it has transferred leadership meanwhile, the others have the configuration, too.
		return leader.Group.Status().Role == raft.Leader && c.Index > at && ready(c)
	}
	w.Run(w.Now+w.Patience()/10, func() bool { return !leader.Up || shrunk() })
	return w.Failure == nil && leader.Up && shrunk()
}
