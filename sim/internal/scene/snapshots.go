package scene

import (
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/record"
)

// Snapshots that come at the wrong moment. By chance alone the disk is faster than a snapshot, and a snapshot is
// faster than an election.

// demandOvertaken checks that a member goes on well after a snapshot that has come while the member was in the
// middle of something.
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

// overtakeSaves cuts off a leader that is given more commands, and keeps its disk from finishing with these
// entries until a snapshot of the next leader has replaced them. Either the disk has not yet written them, or it
// has and the member has not yet heard so.
func overtakeSaves(w *cluster.World) {
	old := w.Leader()
	last := old.Group.Status().LastIndex
	w.Network.LeaveAlone(old)
	written := w.Chance(500)
	hold(old, host.PartWriter, !written)
	was := w.Knobs.ValueBytes
	w.Knobs.ValueBytes = 0 // small commands, so that the leader takes many
	for range 60 {
		write(w, old, w.Rand.IntN(w.Knobs.Keys))
	}
	w.Knobs.ValueBytes = was
	if written {
		w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return old.Disk.Durable.Last() > last })
		hold(old, host.PartWriter, true)
	}
	w.Run(w.Now+w.Patience(), func() bool { l := w.Leader(); return l != nil && l != old })
	if next := w.Leader(); w.Failure == nil && next != nil && next != old {
		compactBeyond(w, next, last)
	}
	goOnAfterSnapshot(w, old, last, host.PartWriter)
}

// overtakeLoad has a member read entries from its log in order to apply them, and keeps it waiting until it has
// a snapshot that holds more.
func overtakeLoad(w *cluster.World) {
	leader, at := w.Leader(), anotherVoter(w)
	at.Die(cluster.Death{})
	at.Restart() // so that the core remembers no entries
	hold(at, host.PartReader, true)
	w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return !at.Up || !at.Host.Idle(host.PartReader) })
	if w.Failure != nil || !at.Up {
		return
	}
	last := at.Disk.Durable.Last()
	w.Network.LeaveAlone(at)
	compactBeyond(w, leader, last)
	goOnAfterSnapshot(w, at, last, host.PartReader)
}

// goOnAfterSnapshot lets a member hear the others again. Soon after the member has a snapshot of more than last,
// the part that was held goes on.
func goOnAfterSnapshot(w *cluster.World, m *cluster.Member, last raft.Index, held host.Part) {
	w.Network.Mend()
	w.Run(w.Now+20*w.Knobs.ElectionTimeout(), func() bool { return !m.Up || m.Group.Status().FirstIndex > last+1 })
	w.Run(w.Now+loop.Between(w.Rand, 0, 500*time.Millisecond), nil)
	hold(m, held, false)
}

// LoadsFirst records that a member's part is about to work. If that is the receiver, which has the last chunk of
// a snapshot, and the reader is held, then the entries that are being read arrive right before the snapshot that
// replaces them.
func LoadsFirst(m *cluster.Member, p host.Part) {
	if p == host.PartReceiver && m.Held[host.PartReader] && check.Progresses.Of(m).LastChunk {
		m.Held[host.PartReader] = false
		m.Step(host.PartReader)
	}
}

// overtakeTerm has a member receive the last chunk of a snapshot and hear of another leader before it has written
// the chunk.
func overtakeTerm(w *cluster.World) {
	leader, at := w.Leader(), anotherVoter(w)
	last := at.Disk.Durable.Last()
	at.Die(cluster.Death{})
	compactBeyond(w, leader, last)
	at.Restart()
	check.Progresses.Of(at).HoldsLast = true
	w.Run(w.Now+20*w.Knobs.ElectionTimeout(), func() bool {
		return at.Held[host.PartReceiver] || !at.Up || at.Group.Status().FirstIndex > last+1
	})
	if at.Held[host.PartReceiver] && leader.Up {
		leader.Die(cluster.Death{})
		w.Run(w.Now+20*w.Knobs.ElectionTimeout(), func() bool { return !at.Held[host.PartReceiver] })
		leader.Restart()
	}
	check.Progresses.Of(at).HoldsLast = false
	hold(at, host.PartReceiver, false)
}

// ReceivesLate records that a member is given a message. For overtakeTerm it holds the last chunk of a snapshot
// until a message of a later term arrives.
func ReceivesLate(m *cluster.Member, msg raft.Message) {
	switch msg := msg.(type) {
	case raft.InstallSnapshot:
		of := check.Progresses.Of(m)
		m.Held[host.PartReceiver] = m.Held[host.PartReceiver] || of.HoldsLast && of.LastChunk
	case raft.AppendEntries:
		receiveBefore(m, msg.Term)
	case raft.RequestVote:
		if !msg.PreVote {
			receiveBefore(m, msg.Term)
		}
	}
}

// receiveBefore writes the chunk that is held right before the core hears of a later term.
func receiveBefore(m *cluster.Member, term raft.Term) {
	if m.Held[host.PartReceiver] && check.Progresses.Of(m).HoldsLast && term > m.Group.Status().Term {
		m.Held[host.PartReceiver], check.Progresses.Of(m).HoldsLast = false, false
		m.W.Reach(record.InstallTermOver)
		m.Step(host.PartReceiver)
	}
}

// overtakeChange has a member ask for a change, and hear of its end by a snapshot alone. DemandProgress then
// checks that the member's wait ends.
func overtakeChange(w *cluster.World) {
	leader, at := w.Leader(), anotherVoter(w)
	was := leader.Group.Status().Configuration.Change
	operator.Wish(at, operator.Wants(at), false)
	w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool {
		return leader.Up && leader.Group.Status().Configuration.Change != was
	})
	w.Network.LeaveAlone(at)
	last := leader.Group.Status().LastIndex
	compactBeyond(w, leader, last)
	w.ReachIf(record.ChangeInSnapshot,
		len(operator.Requests.Of(at).Wishes) > 0 && leader.Disk.Durable.First > last+1)
	w.Network.Mend()
}

// demandFirstWord checks that a member goes on well that hears of a later term, and of its leader, by a snapshot
// alone.
//
// Snapshots go to a member on a connection of their own. After the member was cut off, that connection may be up
// again before the other.
func demandFirstWord(w *cluster.World) {
	old, at := w.Leader(), anotherVoter(w)
	w.Network.LeaveAlone(at)
	term := at.Group.Status().Term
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
	w.Tell("n%d is sent snapshots, and nothing else", at.ID)
	withholding(w, exceptSnapshots(at))
	w.Network.Mend()
	w.Run(w.Now+20*w.Knobs.ElectionTimeout(), func() bool { return !at.Up || at.Group.Status().FirstIndex > last+1 })
	letThrough(w)
}

// demandSentLater checks that a member goes on well that gets a snapshot of less than it has.
//
// A leader has a slow disk, and comes to send the snapshot only when it leads a later term. Others have brought
// the member forward meanwhile, and the member has led. Its log has entries after the snapshot's that nobody else
// has, and the snapshot says nothing of these.
func demandSentLater(w *cluster.World) {
	leader, voters := w.Leader(), check.Voters(w)
	if len(voters) != 3 {
		return // only of three voters are two a majority, whichever is cut off
	}
	at := anotherVoter(w)
	var next *cluster.Member
	for _, m := range voters {
		if m != leader && m != at {
			next = m
		}
	}
	w.Tell("n%d is to be sent a snapshot by n%d, and that takes until n%d has brought it forward",
		at.ID, leader.ID, next.ID)
	sendLater(w, leader, at, next)
	letThrough(w)
	w.Network.Mend()
	for _, m := range voters {
		m.Restart()
		hold(m, host.PartSnapshotter, false)
		hold(m, host.PartSender, false)
	}
}

// sendLater plays demandSentLater: leader begins to send the snapshot to at, next brings at forward, at leads, and
// then leader leads again and sends the snapshot.
func sendLater(w *cluster.World, leader, at, next *cluster.Member) {
	limit := 20 * w.Knobs.ElectionTimeout()
	last := at.Disk.Durable.Last()
	at.Die(cluster.Death{})
	hold(next, host.PartSnapshotter, true) // so that its log keeps what at lacks
	compactBeyond(w, leader, last)
	hold(leader, host.PartSnapshotter, true)
	hold(leader, host.PartSender, true)
	at.Restart()
	hold(at, host.PartSnapshotter, true)
	w.Run(w.Now+limit, func() bool { return !leader.Up || !leader.Host.Idle(host.PartSender) })
	if !handsTo(w, leader, next) || !handsTo(w, next, at) {
		return
	}
	w.Network.LeaveAlone(at)
	for range 10 {
		write(w, at, 0)
	}
	w.Run(w.Now+limit, func() bool { return w.Leader() == leader || w.Leader() == next })
	if w.Leader() == next && !handsTo(w, next, leader) || w.Leader() != leader || w.Failure != nil {
		return
	}
	withholding(w, exceptSnapshots(at)) // any other message would take away the entries that at alone has
	w.Network.Mend()
	hold(leader, host.PartSender, false)
	w.Run(w.Now+limit, func() bool { return !at.Up || at.Group.Status().Term >= leader.Group.Status().Term })
	w.Run(w.Now+time.Second, nil)
}

// handsTo waits until to has all entries, and has the leader transfer leadership to it. It reports whether to leads
// then.
func handsTo(w *cluster.World, leader, to *cluster.Member) bool {
	limit := 20 * w.Knobs.ElectionTimeout()
	has := func() bool { return leader.Up && to.Up && to.Disk.Durable.Last() == leader.Disk.Durable.Last() }
	w.Run(w.Now+limit, has)
	if w.Failure != nil || !has() || w.Leader() != leader {
		return false
	}
	operator.Transfer(leader, to.ID)
	w.Run(w.Now+limit, func() bool { return w.Leader() == to })
	return w.Failure == nil && w.Leader() == to
}
