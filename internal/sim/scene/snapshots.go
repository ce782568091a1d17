package scene

import (
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Scenes with snapshots that arrive at awkward moments. In random runs the disk is faster than a snapshot, and a
// snapshot is faster than an election.

// demandOvertaken checks that a member behaves correctly when a snapshot overtakes an operation in progress.
func demandOvertaken(w *cluster.World) {
	switch w.Rand.IntN(4) {
	case 0:
		overtakeSaves(w)
	case 1:
		overtakeLoad(w)
	case 2:
		overtakeTerm(w)
	case 3:
		overtakeChange(w)
	}
}

// overtakeSaves isolates a leader, gives it more commands, and blocks their write until a snapshot from the next leader
// has replaced them. Either the entries are not on disk yet, or they are but the completion has not been reported.
func overtakeSaves(w *cluster.World) {
	old := w.Leader()
	last := old.Group.Status().LastIndex
	w.Network.LeaveAlone(old)
	written := w.Chance(500)
	hold(old, host.PartWriter, !written)
	saved := w.Knobs.ValueBytes
	w.Knobs.ValueBytes = 0 // small commands, so that the leader accepts many
	for range 60 {
		write(w, old, w.Rand.IntN(w.Knobs.Keys))
	}
	w.Knobs.ValueBytes = saved
	if written {
		w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return old.Disk.Durable.Last() > last })
		hold(old, host.PartWriter, true)
	}
	w.Run(w.Now+w.Patience(), func() bool { l := w.Leader(); return l != nil && l != old })
	if next := w.Leader(); w.Failure == nil && next != nil && next != old {
		compactBeyond(w, next, last)
	}
	releaseAfterSnapshot(w, old, last, host.PartWriter)
}

// overtakeLoad makes a member read entries from its log to apply them, and blocks that read until the member has a
// newer snapshot.
func overtakeLoad(w *cluster.World) {
	leader, follower := w.Leader(), anotherVoter(w)
	follower.Die(cluster.Death{})
	follower.Restart() // to empty the core's entry cache
	hold(follower, host.PartReader, true)
	w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return !follower.Up || !follower.Host.Idle(host.PartReader) })
	if w.Failure != nil || !follower.Up {
		return
	}
	last := follower.Disk.Durable.Last()
	w.Network.LeaveAlone(follower)
	compactBeyond(w, leader, last)
	releaseAfterSnapshot(w, follower, last, host.PartReader)
}

// releaseAfterSnapshot reconnects a member. Soon after it has a snapshot beyond last, the held part is released.
func releaseAfterSnapshot(w *cluster.World, m *cluster.Member, last raft.Index, held host.Part) {
	w.Network.Heal()
	w.Run(w.Now+20*w.Knobs.ElectionTimeout(), func() bool { return !m.Up || m.Group.Status().FirstIndex > last+1 })
	w.Run(w.Now+loop.Between(w.Rand, 0, 500*time.Millisecond), nil)
	hold(m, held, false)
}

// LoadsFirst is called before a member's part is stepped. If that is the receiver, it has the last chunk of a snapshot,
// and the reader is held, then the pending read completes right before the snapshot that replaces its entries.
func LoadsFirst(m *cluster.Member, p host.Part) {
	if p == host.PartReceiver && m.Held[host.PartReader] && check.Progresses.Of(m).LastChunk {
		m.Held[host.PartReader] = false
		m.Step(host.PartReader)
	}
}

// overtakeTerm makes a member receive the last chunk of a snapshot, and learn of a new leader before it has written the
// chunk.
func overtakeTerm(w *cluster.World) {
	leader, follower := w.Leader(), anotherVoter(w)
	last := follower.Disk.Durable.Last()
	follower.Die(cluster.Death{})
	compactBeyond(w, leader, last)
	follower.Restart()
	check.Progresses.Of(follower).HoldsLast = true
	w.Run(w.Now+20*w.Knobs.ElectionTimeout(), func() bool {
		return follower.Held[host.PartReceiver] || !follower.Up || follower.Group.Status().FirstIndex > last+1
	})
	if follower.Held[host.PartReceiver] && leader.Up {
		leader.Die(cluster.Death{})
		w.Run(w.Now+20*w.Knobs.ElectionTimeout(), func() bool { return !follower.Held[host.PartReceiver] })
		leader.Restart()
	}
	check.Progresses.Of(follower).HoldsLast = false
	hold(follower, host.PartReceiver, false)
}

// ReceivesLate is called when a message is delivered to a member. For overtakeTerm it holds the last chunk of a
// snapshot until a message of a later term arrives.
func ReceivesLate(m *cluster.Member, msg raft.Message) {
	switch msg := msg.(type) {
	case raft.InstallSnapshot:
		p := check.Progresses.Of(m)
		m.Held[host.PartReceiver] = m.Held[host.PartReceiver] || p.HoldsLast && p.LastChunk
	case raft.AppendEntries:
		receiveBefore(m, msg.Term)
	case raft.RequestVote:
		if !msg.PreVote {
			receiveBefore(m, msg.Term)
		}
	}
}

// receiveBefore writes the held chunk right before the core sees a later term.
func receiveBefore(m *cluster.Member, term raft.Term) {
	if m.Held[host.PartReceiver] && check.Progresses.Of(m).HoldsLast && term > m.Group.Status().Term {
		m.Held[host.PartReceiver], check.Progresses.Of(m).HoldsLast = false, false
		m.W.Reach(record.InstallTermOver)
		m.Step(host.PartReceiver)
	}
}

// overtakeChange makes a member request a membership change, and learn of its completion only from a snapshot.
// DemandProgress then checks that the request completes.
func overtakeChange(w *cluster.World) {
	leader, follower := w.Leader(), anotherVoter(w)
	before := leader.Group.Status().Configuration.Change
	operator.Wish(follower, operator.Wants(follower), false)
	w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool {
		return leader.Up && leader.Group.Status().Configuration.Change != before
	})
	w.Network.LeaveAlone(follower)
	last := leader.Group.Status().LastIndex
	compactBeyond(w, leader, last)
	w.ReachIf(record.ChangeInSnapshot,
		len(operator.Requests.Of(follower).Wishes) > 0 && leader.Disk.Durable.First > last+1)
	w.Network.Heal()
}

// demandTermFromSnapshot checks that a member behaves correctly when it learns of a later term and its leader only from
// a snapshot.
//
// Snapshots use a separate connection. After a partition, that connection may be up again before the main one.
func demandTermFromSnapshot(w *cluster.World) {
	old, m := w.Leader(), anotherVoter(w)
	w.Network.LeaveAlone(m)
	term := m.Group.Status().Term
	old.Die(cluster.Death{})
	old.Restart()
	leads := func() bool { l := w.Leader(); return l != nil && l.Group.Status().Term > term }
	w.Run(w.Now+20*w.Knobs.ElectionTimeout(), leads)
	if w.Failure != nil || !leads() {
		return
	}
	next := w.Leader()
	last := next.Group.Status().LastIndex
	compactBeyond(w, next, last)
	w.Logf("n%d is sent snapshots, and nothing else", m.ID)
	dropOnArrival(w, exceptSnapshots(m))
	w.Network.Heal()
	w.Run(w.Now+20*w.Knobs.ElectionTimeout(), func() bool { return !m.Up || m.Group.Status().FirstIndex > last+1 })
	clearFilters(w)
}

// demandStaleSnapshot checks that a member behaves correctly when it receives a snapshot that is behind its log.
//
// A leader has a slow disk, and sends the snapshot only when it leads a later term. Meanwhile another leader has caught
// the member up, and the member has led. Its log has entries after the snapshot that no other member has, and the
// snapshot says nothing about those.
func demandStaleSnapshot(w *cluster.World) {
	leader, voters := w.Leader(), check.Voters(w)
	if len(voters) != 3 {
		return // with three voters, any two are a quorum
	}
	follower := anotherVoter(w)
	var next *cluster.Member
	for _, m := range voters {
		if m != leader && m != follower {
			next = m
		}
	}
	w.Logf("n%d needs a snapshot from n%d, which is delayed until n%d has caught it up",
		follower.ID, leader.ID, next.ID)
	sendStaleSnapshot(w, leader, follower, next)
	clearFilters(w)
	w.Network.Heal()
	for _, m := range voters {
		m.Restart()
		hold(m, host.PartSnapshotter, false)
		hold(m, host.PartSender, false)
	}
}

// sendStaleSnapshot runs demandStaleSnapshot: leader starts to send the snapshot to lagging, next catches lagging up,
// lagging leads, and then leader leads again and sends the snapshot.
func sendStaleSnapshot(w *cluster.World, leader, lagging, next *cluster.Member) {
	limit := 20 * w.Knobs.ElectionTimeout()
	last := lagging.Disk.Durable.Last()
	lagging.Die(cluster.Death{})
	hold(next, host.PartSnapshotter, true) // so that its log keeps the entries that lagging is missing
	compactBeyond(w, leader, last)
	hold(leader, host.PartSnapshotter, true)
	hold(leader, host.PartSender, true)
	lagging.Restart()
	hold(lagging, host.PartSnapshotter, true)
	w.Run(w.Now+limit, func() bool { return !leader.Up || !leader.Host.Idle(host.PartSender) })
	if !catchUpAndTransfer(w, leader, next) || !catchUpAndTransfer(w, next, lagging) {
		return
	}
	w.Network.LeaveAlone(lagging)
	for range 10 {
		write(w, lagging, 0)
	}
	w.Run(w.Now+limit, func() bool { return w.Leader() == leader || w.Leader() == next })
	if w.Leader() == next && !catchUpAndTransfer(w, next, leader) || w.Leader() != leader || w.Failure != nil {
		return
	}
	dropOnArrival(w, exceptSnapshots(lagging)) // any other message would truncate the entries that only lagging has
	w.Network.Heal()
	hold(leader, host.PartSender, false)
	w.Run(w.Now+limit, func() bool { return !lagging.Up || lagging.Group.Status().Term >= leader.Group.Status().Term })
	w.Run(w.Now+time.Second, nil)
}

// catchUpAndTransfer waits until to has all entries, and then transfers leadership to it. It reports whether that
// succeeded.
func catchUpAndTransfer(w *cluster.World, leader, to *cluster.Member) bool {
	limit := 20 * w.Knobs.ElectionTimeout()
	caughtUp := func() bool { return leader.Up && to.Up && to.Disk.Durable.Last() == leader.Disk.Durable.Last() }
	w.Run(w.Now+limit, caughtUp)
	if w.Failure != nil || !caughtUp() || w.Leader() != leader {
		return false
	}
	operator.Transfer(leader, to.ID)
	w.Run(w.Now+limit, func() bool { return w.Leader() == to })
	return w.Failure == nil && w.Leader() == to
}
