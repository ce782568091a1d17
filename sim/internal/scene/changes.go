package scene

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
	"github.com/balsa-raft/balsa/wire"
)

// Changes of the members that something interrupts.

// demandChanging checks that a cluster goes on when servers are lost in the middle of a change.
//
// The leader is cut off while the change is in progress, and as many servers as possible are gone for good. The
// servers that are left are a majority by each configuration that may be in force. So they must be able to elect a
// leader by any of these, serve clients, and end the change. The member that has the last configuration may have
// left by it (figure 4.6), and a member that is a voter by it may not know that yet.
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
	// All in one change, not a member at a time. With one at a time, a server that comes late would leave the
	// wanted members fewer for a while, and the servers that are left might be no majority of them.
	operator.WishFor(leader, want, false, 0)
	w.Run(w.Now+w.Patience()/10, momentOf(w, leader, at))
	if w.Failure == nil {
		loseAmidChange(w, leader)
	}
	endChange(w)
}

// momentOf draws at which step of a change something is to happen: when the leader has an uncommitted
// configuration that is joint, or the last one, or any. The change starts after the configuration at index at.
func momentOf(w *cluster.World, leader *cluster.Member, at raft.Index) func() bool {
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

// loseAmidChange ends some servers for good, cuts the leader off for a while, and checks that the rest goes on.
func loseAmidChange(w *cluster.World, leader *cluster.Member) {
	if !leader.Up {
		return // it has been removed
	}
	gone := drawGone(w, leader)
	if len(gone) == 0 {
		return
	}
	w.Network.LeaveAlone(leader)
	for _, m := range w.Members {
		if gone[m.ID] && m.Up {
			m.Die(cluster.Death{})
		}
	}
	w.Tell("n%d is cut off, and for good are gone: %v", leader.ID, gone)
	if w.Chance(300) {
		leader.Die(cluster.Death{})
	}
	w.Run(w.Now+loop.Between(w.Rand, 0, 2*w.Knobs.ElectionTimeout()), nil)
	if w.Failure != nil {
		return
	}
	leader.Restart()
	w.Network.Mend()
	served := false
	for _, m := range w.Members {
		if !gone[m.ID] {
			client.Probe(w, m, false, func() bool { return served }, func() { served = true })
		}
	}
	ended := func() bool { return changeEnded(w, gone) }
	w.Run(w.Now+w.Patience(), func() bool { return served && ended() })
	if w.Failure == nil && !(served && ended()) {
		served = true
		w.Fail("Liveness", "without %v the servers are a majority by each configuration,"+
			" and for %v served: %v, change ended: %v; %v; %v",
			gone, cluster.RecoveryMax, served, ended(), w.Leader(), w.Members)
	}
	w.ReachIf(record.GoesOnChanging, w.Failure == nil)
}

// changeEnded reports whether a change has ended, or can only wait for a learner that is gone and was to become a
// voter.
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

// drawGone draws which servers are lost. The leader is not among them. They are so many that one more would be too
// many by some configuration that may be in force.
func drawGone(w *cluster.World, leader *cluster.Member) map[raft.NodeID]bool {
	var of []*cluster.Member
	for _, i := range w.Rand.Perm(len(w.Members)) {
		if m := w.Members[i]; m != leader {
			of = append(of, m)
		}
	}
	return mayGo(w, of)
}

// mayGo returns as many of these members as can be lost, the first ones first. What is left is a majority by each
// configuration that may be in force.
func mayGo(w *cluster.World, of []*cluster.Member) map[raft.NodeID]bool {
	c := check.CheckerOf(w)
	gone, cfgs := make(map[raft.NodeID]bool), c.MayBeInForce()
	for _, m := range of {
		isIn := func(cfg raft.Configuration) bool { return c.IsMember(cfg, m.ID) }
		if m.Standing != cluster.IsMember || !slices.ContainsFunc(cfgs, isIn) {
			continue
		}
		gone[m.ID] = true
		here := func(id raft.NodeID) bool { return !gone[id] && w.Member(id).Standing == cluster.IsMember }
		if slices.ContainsFunc(cfgs, func(cfg raft.Configuration) bool { return !cluster.Enough(cfg, here) }) {
			delete(gone, m.ID)
		}
	}
	return gone
}

// demandLateVoter checks that a server votes that does not know yet that it is a voter.
//
// A learner is made a voter. Before it hears of that, the leader is gone for good, with as many others as
// possible. The servers that know of the change cannot elect anybody without its vote, and only an elected leader
// can tell it.
func demandLateVoter(w *cluster.World) {
	late := aLearner(w)
	if w.Failure != nil || late == nil {
		return
	}
	awaitConverged(w)
	leader := w.Leader()
	if w.Failure != nil || leader == nil || leader == late {
		return
	}
	votes := func(cfg raft.Configuration) bool { return cfg.IsVoter(late.ID) }
	withholding(w, func(p cluster.Packet, to raft.NodeID, m raft.Message) bool {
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
	letThrough(w)
	for _, m := range w.Members {
		m.Restart()
	}
	operator.EndWishes(w, w.Now)
	if w.Failure == nil {
		operator.SettleMembers(w)
	}
}

// aLearner makes a server a learner and returns it: a spare server if there is one, or else a member. It returns
// nil if there is neither.
func aLearner(w *cluster.World) (late *cluster.Member) {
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

// electWith ends the leader and as many of the others as possible for good, and checks that clients are served.
func electWith(w *cluster.World, late, leader *cluster.Member, others []*cluster.Member) {
	slices.SortStableFunc(others, func(a, b *cluster.Member) int {
		return int(b.Disk.Durable.Last()) - int(a.Disk.Durable.Last())
	})
	gone := mayGo(w, append([]*cluster.Member{leader}, others[1:]...)) // the one with the longest log stays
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
	_, knows := check.CheckerOf(w).ConfigurationOnDisk(others[0])
	_, own := check.CheckerOf(w).ConfigurationOnDisk(late)
	withoutLate := func(id raft.NodeID) bool { return id != late.ID && !gone[id] }
	needed := !own.IsVoter(late.ID) && !cluster.Enough(knows, withoutLate)
	w.Tell("for good are gone: %v; n%d is a voter, and knows it: %v", gone, late.ID, own.IsVoter(late.ID))
	if served := serveClients(w, rest, w.Patience()); w.Failure == nil && !served {
		w.Fail("Liveness", "without %v the servers are a majority by each configuration, and serve no clients for %v;"+
			" n%d was made a voter, and knows it: %v; %v",
			gone, cluster.RecoveryMax, late.ID, own.IsVoter(late.ID), rest)
	}
	w.ReachIf(record.LateVoterVotes, w.Failure == nil && needed)
}

// demandRefusedStays checks that a change that was rejected never starts.
//
// A follower passes on a change, and is told that it is rejected, because a voter that the change needs is not
// heard. A copy of the request is late on the network, and arrives when that voter is heard again. The copy must
// start nothing: the operator was told that nothing has changed.
func demandRefusedStays(w *cluster.World) {
	leader := w.Leader()
	others := slices.DeleteFunc(check.Voters(w), func(m *cluster.Member) bool { return m == leader })
	w.Rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	asked, silent := others[0], others[1]
	w.Network.LeaveAlone(silent)
	w.Run(w.Now+2*w.Knobs.ElectionTimeout(), nil)
	if w.Failure != nil || !asked.Up {
		return
	}
	want := []raft.Member{{ID: leader.ID, Suffrage: raft.Voter}, {ID: silent.ID, Suffrage: raft.Voter}}
	operator.WishFor(asked, want, false, 0)
	change := operator.Requests.Of(asked).Wishes[len(operator.Requests.Of(asked).Wishes)-1].ID
	refused := func() bool { return check.CheckerOf(w).Configurations.Refused[change] }
	w.Run(w.Now+w.Patience()/10, refused)
	copied, term := requestFor(w.Network, leader, change), leader.Group.Status().Term
	w.Network.Mend()
	awaitConverged(w)
	w.Run(w.Now+w.Knobs.ElectionTimeout(), nil) // until the leader hears the silent voter, too
	s := leader.Group.Status()
	if w.Failure == nil && refused() && copied != nil && s.Role == raft.Leader && s.Term == term {
		w.Tell("a copy of the refused change comes to n%d, which hears n%d again", leader.ID, silent.ID)
		w.Network.Arrive(*copied, leader.ID)
		w.Run(w.Now+3*w.Knobs.ElectionTimeout(), nil)
		w.ReachIf(record.RefusedStays, w.Failure == nil)
	}
	endChange(w)
}

// requestFor returns the last packet that asked the leader for a change; nil if that was too long ago.
func requestFor(n *cluster.Network, leader *cluster.Member, change uint64) *cluster.Packet {
	for _, p := range slices.Backward(n.Sent[leader.ID-1]) {
		of, err := wire.DecodePacket(slices.Clone(p.Bytes))
		if asks, ok := of.Message.(raft.ForwardChange); err == nil && ok && asks.Change.ID == change {
			return &p
		}
	}
	return nil
}

// demandOldMajority checks that a leader resigns that has started to remove a majority of the voters and does not
// hear them before that is committed. The old voters have not heard of the change, and go on with another leader.
func demandOldMajority(w *cluster.World) {
	leader, voters := w.Leader(), check.Voters(w)
	cfg := leader.Group.Configuration().Configuration
	term := leader.Group.Status().Term
	begins := func(c raft.ConfigurationAt) bool {
		s := leader.Group.Status()
		// In a later term, another leader may have told the others of the change in between.
		return c.Joint() && c.Index > s.CommitIndex && s.Term == term
	}
	if shrinks(w, leader, begins) {
		w.Network.LeaveAlone(leader)
		w.Network.SeveredAt = w.Now // the change is on its way to voters that must not hear of it
		w.Tell("n%d is a majority of the new voters, and hears none of the old ones; %v", leader.ID, w.Network)
		expectResigned(w, leader)
		if w.Failure == nil {
			w.Reach(record.OldMajorityGoesOn)
			demandNext(w, leader, voters, cfg)
		}
	}
	endChange(w)
}

// demandAlone checks that a leader serves all reads when its own change leaves it alone, and the others are
// switched off at once. Clients read there all the time.
func demandAlone(w *cluster.World) {
	leader, reading := w.Leader(), true
	var read func()
	read = func() {
		if reading && leader.Up && w.Knobs.ReadPart > 0 {
			client.ClientsOf(w).Begin(client.ClientsOf(w).Read(-1, leader, 0, check.Ask{Level: plan.Linearizable}))
			w.After(5*time.Millisecond, read)
		}
	}
	read()
	if alone := shrinks(w, leader, func(c raft.ConfigurationAt) bool { return len(c.Members) == 1 }); alone {
		w.Network.LeaveAlone(leader)
		w.Network.SeveredAt = w.Now // nobody responds any more
		w.Tell("n%d is all that is left", leader.ID)
		w.Reach(record.ReadsAlone)
	}
	reading = false
	w.Run(w.Now+w.Patience(), func() bool { return len(client.Calls.Of(leader).Waits) == 0 })
	if w.Failure == nil && leader.Up && len(client.Calls.Of(leader).Waits) > 0 {
		w.Fail("Liveness", "n%d was left alone by a change, and for %v %v is not answered: %v",
			leader.ID, cluster.RecoveryMax, client.Calls.Of(leader).Waits[0], leader)
	}
	endChange(w)
}

// shrinks asks the leader to go on alone, and waits until it has a configuration of that change for which ready
// holds. It reports whether that came about.
func shrinks(w *cluster.World, leader *cluster.Member, ready func(raft.ConfigurationAt) bool) bool {
	at, cfg := committedConfiguration(w)
	if !cfg.AtRest() || !check.CheckerOf(w).ConfigurationsSettled(at) || !cfg.IsVoter(leader.ID) {
		return false
	}
	operator.WishFor(leader, []raft.Member{{ID: leader.ID, Suffrage: raft.Voter}}, false, 0)
	shrunk := func() bool {
		c := leader.Group.Configuration()
		// If it has handed over meanwhile, the others have the configuration, too.
		return leader.Group.Status().Role == raft.Leader && c.Index > at && ready(c)
	}
	w.Run(w.Now+w.Patience()/10, func() bool { return !leader.Up || shrunk() })
	return w.Failure == nil && leader.Up && shrunk()
}
