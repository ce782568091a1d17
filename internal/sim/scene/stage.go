package scene

import (
	"cmp"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// Helpers for scenes: waiting, writing, dropping selected messages, and changing the membership.

// awaitLeader runs until there is a leader.
func awaitLeader(w *cluster.World) {
	w.Run(w.Now+w.Patience(), func() bool { return w.Leader() != nil })
}

// awaitConverged runs until all members have the same state.
func awaitConverged(w *cluster.World) {
	w.Run(w.Now+w.Patience(), func() bool { return client.Converged(w) == "" })
}

// anotherVoter draws a voter other than the leader.
func anotherVoter(w *cluster.World) (m *cluster.Member) {
	leader, voters := w.Leader(), check.Voters(w)
	for _, i := range w.Rand.Perm(len(voters)) {
		if voters[i] != leader {
			m = voters[i]
		}
	}
	return m
}

// committedConfiguration returns the last committed configuration and its index.
func committedConfiguration(w *cluster.World) (raft.Index, raft.Configuration) {
	c := check.CheckerOf(w)
	return c.CommittedConfiguration(c.CommittedTo())
}

// hold blocks or releases one part of a member.
func hold(m *cluster.Member, p host.Part, held bool) {
	m.Held[p] = held
	if m.Up && held {
		m.Logf("waits for its %v", p)
	}
}

// Writing.

// write starts a client's write on m, and does not wait for it.
func write(w *cluster.World, m *cluster.Member, key int) {
	client.ClientsOf(w).Register(client.ClientsOf(w).Write(-1, m, key))
}

// serveClients writes on each of these members until one write is applied. It reports whether that happens within the
// timeout.
func serveClients(w *cluster.World, on []*cluster.Member, timeout time.Duration) bool {
	served, over := false, false
	for _, m := range on {
		client.Probe(w, m, false, func() bool { return served || over }, func() { served = true })
	}
	w.Run(w.Now+timeout, func() bool { return served })
	over = true
	return served
}

// Dropping messages.

// filter reports whether a scene drops a message.
type filter func(p cluster.Packet, to raft.NodeID, m raft.Message) bool

// filters are the filters of the current scene.
type filters struct {
	onSend    []filter // for messages that are sent from now on
	onArrival []filter // for messages that arrive from now on, even if they were sent before
}

var filtersOf = cluster.NewNote[filters]()

// dropOnSend drops matching messages when they are sent, until clearFilters.
func dropOnSend(w *cluster.World, f filter) {
	filtersOf.Of(w).onSend = append(filtersOf.Of(w).onSend, f)
}

// dropOnArrival drops matching messages when they arrive, until clearFilters.
func dropOnArrival(w *cluster.World, f filter) {
	filtersOf.Of(w).onArrival = append(filtersOf.Of(w).onArrival, f)
}

// clearFilters removes all filters.
func clearFilters(w *cluster.World) { *filtersOf.Of(w) = filters{} }

// IsFiltered reports whether the scene drops a message that is being sent.
func IsFiltered(w *cluster.World, p cluster.Packet, to raft.NodeID, m raft.Message) bool {
	return matchesAny(filtersOf.Of(w).onSend, p, to, m)
}

// IsWithheld reports whether the scene drops a message that is about to arrive at member m.
func IsWithheld(m *cluster.Member, p cluster.Packet, msg raft.Message) bool {
	return matchesAny(filtersOf.Of(m.W).onArrival, p, m.ID, msg)
}

func matchesAny(all []filter, p cluster.Packet, to raft.NodeID, m raft.Message) bool {
	return slices.ContainsFunc(all, func(f filter) bool { return f(p, to, m) })
}

// appendReplies is a filter for the AppendEntries replies of these members.
func appendReplies(from ...*cluster.Member) filter {
	return func(p cluster.Packet, _ raft.NodeID, m raft.Message) bool {
		_, ok := m.(raft.AppendEntriesReply)
		return ok && slices.ContainsFunc(from, func(o *cluster.Member) bool { return o.ID == p.From })
	}
}

// halfOfForwards is a filter for half of the forwarded proposals and of the replies to them.
func halfOfForwards(w *cluster.World) filter {
	return func(_ cluster.Packet, _ raft.NodeID, m raft.Message) bool {
		switch m.(type) {
		case raft.ForwardProposals, raft.ForwardReply:
			return w.Chance(500)
		}
		return false
	}
}

// lossyPatience is the timeout of a liveness check with halfOfForwards. A follower probes once per election timeout,
// and three of four probes fail. With a long election timeout, bad luck alone could outlast a fixed time.
func lossyPatience(w *cluster.World) time.Duration {
	const defaultElectionTicks = 10
	return w.Patience() * time.Duration(max(1, w.Knobs.Raft.ElectionTicks/defaultElectionTicks))
}

// exceptSnapshots is a filter for all messages from and to a member, except snapshots.
func exceptSnapshots(member *cluster.Member) filter {
	return func(p cluster.Packet, to raft.NodeID, m raft.Message) bool {
		switch m.(type) {
		case raft.InstallSnapshot, raft.InstallSnapshotReply:
			return false
		}
		return p.From == member.ID || to == member.ID
	}
}

// Changing the membership.

// demandMembers requests a membership change from the leader, retries it, and checks that it completes. The function
// want receives the leader's target membership, and returns the one to request.
func demandMembers(w *cluster.World, want func([]raft.Member) []raft.Member) {
	var wanted string
	done := func() bool {
		leader := w.Leader()
		if leader == nil {
			return false
		}
		s := leader.Group.Status()
		// The leader must also have reported the completion. It may have much to apply before that, and gets no other
		// request until then: a server that waited that long to be added would be told that it was removed, and stop.
		return s.Configuration.AtRest() && s.Configuration.Index <= s.CommitIndex &&
			check.DescribeMembers(s.Configuration.Members) == wanted && len(operator.Requests.Of(leader).Wishes) == 0
	}
	for end := w.Now + w.Patience(); w.Failure == nil; {
		if leader := w.Leader(); leader != nil && len(operator.Requests.Of(leader).Wishes) == 0 {
			to := want(operator.Wants(leader))
			slices.SortFunc(to, func(a, b raft.Member) int { return cmp.Compare(a.ID, b.ID) })
			if wanted = check.DescribeMembers(to); !done() {
				operator.Wish(leader, to, false)
			}
		}
		if w.Run(w.Now+plan.Tick, done); done() {
			break
		}
		if w.Now >= end {
			w.Fail("Liveness", "after %v without a fault, the membership is still not %s: %v",
				cluster.RecoveryMax, wanted, w.Leader())
		}
	}
}

// without returns the members without m. It resets all priorities, so that the leader that a scene has chosen stays in
// office.
func without(m *cluster.Member, want []raft.Member) []raft.Member {
	for i := range want {
		want[i].Priority = 0
	}
	return operator.LeftOut(m, want)
}

// newcomer starts a server that can become a member and returns it, or returns nil if there is none.
func newcomer(w *cluster.World) *cluster.Member {
	for _, i := range w.Rand.Perm(len(w.Members)) {
		if m := w.Members[i]; m.Standing == cluster.IsSpare && operator.MayComeBack(m) {
			installSoon(w, m)
			return m
		}
	}
	return nil
}

// installSoon starts a spare server within an election timeout.
func installSoon(w *cluster.World, m *cluster.Member) {
	w.After(loop.Between(w.Rand, 0, w.Knobs.ElectionTimeout()), func() { operator.Install(m) })
}

// replaceDisk removes a member, and adds it again under the same ID with an empty directory.
func replaceDisk(w *cluster.World, m *cluster.Member) {
	demandMembers(w, func(want []raft.Member) []raft.Member { return without(m, want) })
	if w.Failure != nil {
		return
	}
	operator.Recycle(m)
	installSoon(w, m)
	demandMembers(w, func(want []raft.Member) []raft.Member {
		return append(without(m, want), raft.Member{ID: m.ID, Suffrage: raft.Voter})
	})
}

// transferTo transfers leadership to a member, with retries. It reports whether that member leads in the end.
func transferTo(w *cluster.World, to *cluster.Member) bool {
	for end := w.Now + 20*w.Knobs.ElectionTimeout(); w.Failure == nil && w.Leader() != to && w.Now < end; {
		if l := w.Leader(); l != nil && len(operator.Requests.Of(l).TransferRequests) == 0 {
			operator.Transfer(l, to.ID)
		}
		w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return w.Leader() == to })
	}
	return w.Failure == nil && w.Leader() == to
}

// endChange restarts all servers after an interrupted membership change. It checks that the change completes, and that
// removed servers learn of their removal.
func endChange(w *cluster.World) {
	for _, m := range w.Members {
		m.Restart()
	}
	w.Network.Heal()
	operator.EndWishes(w, w.Now)
	if w.Failure == nil {
		operator.SettleMembers(w)
		DemandGone(w)
	}
}
