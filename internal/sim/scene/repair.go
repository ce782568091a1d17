package scene

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// Corruption of chosen data in a cluster of three. Package check verifies terms, votes and logs meanwhile, and all
// members must heal afterwards.

// trio is a converged cluster of three voters, led by a.
type trio struct {
	*cluster.World
	a, b, c *cluster.Member
}

func repairScene(name string, play func(trio)) scene {
	return scene{name: name, chance: 80, atLeast: 3, when: corrupts, play: func(w *cluster.World) {
		t, ok := newTrio(w)
		if !ok {
			return
		}
		play(t)
		w.Network.Heal()
		for _, m := range t.all() {
			hold(m, host.PartSnapshotter, false)
			m.Restart()
		}
		operator.DemandHealed(w)
	}}
}

func corrupts(w *cluster.World) bool { return w.Knobs.Faults.Has(plan.FaultRot) }

// newTrio removes all members but three. Those take no snapshots, which would replace the entries to be corrupted.
func newTrio(w *cluster.World) (t trio, ok bool) {
	if voters := check.Voters(w); len(check.Cluster(w)) > 3 {
		demandMembers(w, func(want []raft.Member) []raft.Member {
			leaves := func(m raft.Member) bool { return !slices.Contains(voters[:3], w.Member(m.ID)) }
			return slices.DeleteFunc(want, leaves)
		})
		endChange(w)
		DemandProgress(w)
	}
	if w.Now < w.MendedAt+w.Knobs.LateMax { // a late message could depose the leader
		fault.OutlastLate(w)
		DemandProgress(w)
	}
	unfit := func(m *cluster.Member) bool {
		return !m.Up || m.DiskFailed || m.Group.Status().LacksState || !check.HasSummary(m)
	}
	voters := check.Voters(w)
	if w.Failure != nil || len(voters) != 3 || slices.ContainsFunc(voters, unfit) {
		return t, false
	}
	i := slices.Index(voters, w.Leader())
	t = trio{w, voters[i], voters[(i+1)%3], voters[(i+2)%3]}
	for _, m := range voters {
		hold(m, host.PartSnapshotter, true)
	}
	return t, true
}

func (t trio) all() []*cluster.Member { return []*cluster.Member{t.a, t.b, t.c} }

// await runs for the given number of election timeouts, or until done returns true.
func (t trio) await(timeouts time.Duration, done func() bool) {
	t.Run(t.Now+timeouts*t.Knobs.ElectionTimeout(), done)
}

// commit writes through the first of these members, waits until all have the entry, and returns its index.
func (t trio) commit(on ...*cluster.Member) raft.Index {
	serveClients(t.World, on[:1], 20*t.Knobs.ElectionTimeout())
	i := check.CheckerOf(t).CommittedTo()
	t.await(10, func() bool {
		return !slices.ContainsFunc(on, func(m *cluster.Member) bool { return m.Disk.Durable.Last() < i })
	})
	return i
}

func (t trio) death() cluster.Death {
	return cluster.Death{Power: t.Chance(700), Keep: loop.Pick(t.Rand, 0, t.Rand.Float64())}
}

// crash crashes members and restarts them.
func (t trio) crash(ms ...*cluster.Member) {
	for _, m := range ms {
		m.Die(t.death())
		m.Restart()
	}
}

// loseLastFrame restarts a member without its last write.
func (t trio) loseLastFrame(m *cluster.Member) {
	loop.Pick(t.Rand, fault.CorruptLastFrame, fault.LoseTail)(m)
	t.crash(m)
}

// diverge cuts a off with entries that b and c then supersede, and returns the index of the first.
func (t trio) diverge() raft.Index {
	first := t.a.Disk.Durable.Last() + 1
	t.Network.LeaveAlone(t.a)
	for range 3 {
		write(t.World, t.a, 0)
	}
	t.commit(t.b, t.c)
	return first
}

// demandLostVote corrupts the frame with a vote. Then it isolates the candidate, so that another one requests the vote.
func demandLostVote(t trio) {
	term, hard := t.b.Disk.Durable.HardState.CurrentTerm, &t.b.Disk.Durable.HardState
	operator.Transfer(t.a, t.c.ID)
	t.await(2, func() bool { return hard.CurrentTerm > term && hard.VotedFor != 0 })
	t.Network.LeaveAlone(t.c)
	t.loseLastFrame(t.b)
	t.await(3, nil)
}

// demandLostSuperseding corrupts the frame that has truncated a log.
func demandLostSuperseding(t trio) {
	i := t.diverge()
	t.Network.Heal()
	t.await(5, func() bool { return t.a.Disk.Durable.At(i) == t.b.Disk.Durable.At(i) })
	t.loseLastFrame(t.a)
}

// demandLostPromotion corrupts the configuration that has made b a voter. Then c needs its vote.
func demandLostPromotion(t trio) {
	for _, s := range []raft.Suffrage{raft.Learner, raft.Voter} {
		demandMembers(t.World, func(want []raft.Member) []raft.Member {
			return append(without(t.b, want), raft.Member{ID: t.b.ID, Suffrage: s})
		})
	}
	t.commit(t.all()...)
	at, _ := committedConfiguration(t.World)
	fault.CorruptEntry(t.b, at-1) // the joint configuration
	t.a.Die(t.death())
	t.b.Die(cluster.Death{})
	t.b.Restart()
	if !serveClients(t.World, []*cluster.Member{t.c}, t.Patience()) {
		t.Fail("Liveness", "n%d has lost its promotion, and elects no leader with n%d: %v", t.b.ID, t.c.ID, t.b)
	}
}

// demandLostLastEntry corrupts the last entry of a group that gets no further write.
func demandLostLastEntry(t trio) {
	m, i := loop.Pick(t.Rand, t.all()...), t.commit(t.all()...)
	t.await(2, nil)
	if fault.CorruptEntry(m, i); t.Chance(700) {
		t.crash(m)
	}
}

// demandLastCopyAway commits a write on a and b, and corrupts it on b. While a is down, c must not be elected.
func demandLastCopyAway(t trio) {
	t.Network.LeaveAlone(t.c)
	if i := t.commit(t.a, t.b); t.Chance(500) || !fault.CorruptEntry(t.b, i) {
		fault.LoseTail(t.b)
	}
	t.a.Die(t.death())
	t.crash(t.b)
	t.Network.Heal()
	t.await(5, nil)
}

// demandDifferentHoles corrupts a different entry on each member.
func demandDifferentHoles(t trio) {
	holes := []raft.Index{t.commit(t.all()...), t.commit(t.all()...), t.commit(t.all()...)}
	for i, m := range t.all() {
		fault.CorruptEntry(m, holes[i])
		m.Die(cluster.Death{}) // a power loss could make the ends of all logs unknown
	}
}

// demandStaleSource lets b and c fetch their lost entries from a, whose log continues with superseded ones.
func demandStaleSource(t trio) {
	i := t.commit(t.all()...)
	t.diverge()
	for _, m := range []*cluster.Member{t.b, t.c} {
		fault.CorruptEntry(m, i)
		m.Die(cluster.Death{})
	}
}

// demandLostSnapshots leaves the only snapshot on c, and the last entries only on a and b.
func demandLostSnapshots(t trio) {
	t.commit(t.all()...)
	t.c.Die(t.death())
	t.commit(t.a, t.b)
	fault.LoseSnapshots(t.a)
	fault.LoseSnapshots(t.b)
	t.crash(t.a, t.b)
}

// demandLostTails truncates the logs of both followers. Only a knows how long they may have been, even after it has
// stepped down.
func demandLostTails(t trio) {
	t.commit(t.all()...)
	t.Network.LeaveAlone(t.a)
	fault.LoseTail(t.b)
	fault.LoseTail(t.c)
	t.crash(t.b, t.c)
	t.await(loop.Pick[time.Duration](t.Rand, 0, 3), nil)
}

// demandInterruptedRepair crashes a member repeatedly, each time later in its repair.
func demandInterruptedRepair(t trio) {
	i := t.commit(t.all()...)
	t.commit(t.all()...)
	loop.Pick(t.Rand, fault.LoseTail, fault.LoseSnapshots, func(m *cluster.Member) { fault.CorruptEntry(m, i) })(t.b)
	for _, m := range t.all() {
		hold(m, host.PartSnapshotter, false)
	}
	if t.Chance(500) {
		t.b.Die(t.death())
	} else {
		t.await(10, func() bool { return t.b.Group.Status().Repair != nil })
	}
	for in := 1 + t.Rand.IntN(30); in < 120 && t.b.Disk.Rotten && t.Failure == nil; in += 1 + t.Rand.IntN(16) {
		death := t.death()
		t.b.Strike = &cluster.Strike{In: in, Death: &death}
		t.b.Restart()
		t.await(1, func() bool { return !t.b.Up })
	}
	t.b.Strike = nil
}

// demandFailingSource has the leader compact, or fail to read, the entry that b needs.
func demandFailingSource(t trio) {
	i := t.commit(t.all()...)
	fault.CorruptEntry(t.b, i)
	t.Network.LeaveAlone(t.b)
	t.crash(t.b)
	hold(t.a, host.PartSnapshotter, t.Chance(500))
	for range 5 {
		t.commit(t.a, t.c)
	}
	fault.CorruptEntry(t.a, i)
}

// PlayLast sometimes corrupts the same entry on all members. The cluster need not recover, but no member may be elected
// without the entry, or give a wrong response.
func PlayLast(w *cluster.World) {
	w.With(w.Stream(plan.OfRepairs, 1, 0), func() {
		if !corrupts(w) || w.Embedder != nil || len(check.Voters(w)) < 3 || !w.Chance(150) {
			return
		}
		w.Logf("scene same-hole")
		if t, ok := newTrio(w); ok {
			i := t.commit(t.all()...)
			for _, m := range t.all() {
				fault.CorruptEntry(m, i)
			}
			fault.EndRuined(w)
		}
	})
}
