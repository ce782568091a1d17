package fault

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
	"github.com/balsa-raft/balsa/wire"
)

// Messages that arrive late, or once more, when what they are about is over; at the moment at which that could do
// most harm. By chance alone a message is rarely late by so much and no more.

// tape is what was sent to a member, and may be heard again. Each kind of message has its moment: see below.
type tape struct {
	acks     []cluster.Packet // the last acknowledgements while it led
	answers  readAnswers
	refusals []refusal // that are kept back
	outdated outdated
}

var tapes = cluster.NewNote[tape]()

// RememberForLater puts a message on its receiver's tape.
func RememberForLater(w *cluster.World, p cluster.Packet, to raft.NodeID, what wire.Packet) {
	t := tapes.Of(w.Member(to))
	if w.Chaos {
		t.addAck(p, what.Message)
		t.answers.add(p, what.Message)
	}
	t.outdated.add(p, what.Message)
}

// HearAgain perhaps lets a member hear again what it was told before, when its core says that the moment has come.
func HearAgain(m *cluster.Member, e raft.Event) {
	if e.Kind == raft.EventLeader {
		m.W.Apart(func() { echoAcks(m) })
	}
	if e.Kind == raft.EventFollower && e.Node != 0 {
		followsAgain(m, e)
	}
	if e.Kind == raft.EventTransferEnded {
		leaderGaveUp(m)
	}
}

// acksMax is how many acknowledgements to a leader are remembered, at least.
const acksMax = 16

func (t *tape) addAck(p cluster.Packet, m raft.Message) {
	if _, ok := m.(raft.AppendEntriesReply); !ok {
		return
	}
	if len(t.acks) == 2*acksMax {
		t.acks = append(t.acks[:0], t.acks[acksMax:]...)
	}
	t.acks = append(t.acks, p)
}

// echoAcks lets a new leader hear once more, or only now, what it was told when it led before. Sometimes it hears
// nothing new after that, and is asked for reads.
func echoAcks(m *cluster.Member) {
	w, n := m.W, m.W.Network
	old := tapes.Of(m).acks
	tapes.Of(m).acks = nil
	if len(old) == 0 || !w.Chaos || !w.Knobs.Faults.Has(plan.FaultDuplicate|plan.FaultDelay) || !w.Chance(400) {
		return
	}
	long := w.Knobs.ElectionTimeout()
	w.Tell("n%d hears again what it was told when it led before", m.ID)
	within := loop.Between(w.Rand, 0, long/2)
	for _, p := range old {
		w.Report.Duplicated++
		w.After(loop.Between(w.Rand, 0, within), func() { n.Arrive(p, m.ID) })
	}
	if w.Knobs.Faults.Has(plan.FaultUsurp|plan.FaultPartition) && w.Chance(500) {
		later(m, loop.Between(w.Rand, 0, within), func() {
			deafen(n, m)
			for _, p := range old {
				w.After(loop.Between(w.Rand, 0, long/8), func() { n.Arrive(p, m.ID) })
			}
			mendAfter(w, long)
			askBoth(w, m, long)
		})
	}
}

// readAnswers are the first responses that a leader has given, in its term, to the read requests of a member. They
// are heard again when the member has doubted its leader, and comes back to it in the same term: then they are of
// no use to what the member asks now.
type readAnswers struct {
	term    raft.Term
	packets []cluster.Packet
}

func (a *readAnswers) add(p cluster.Packet, m raft.Message) {
	const most = 16
	answer, ok := m.(raft.ReadIndexReply)
	if !ok {
		return
	}
	if a.term != answer.Term {
		*a = readAnswers{term: answer.Term}
	}
	if len(a.packets) < most {
		a.packets = append(a.packets, p)
	}
}

// following is whom a process follows, and until when it hears old answers again.
type following struct {
	term       raft.Term
	leader     raft.NodeID
	hearsAgain time.Duration
}

var followings = cluster.NewProcessNote[following]()

// followsAgain records whom a member follows. If that is the leader that it has followed last, it has doubted
// that leader since, and is asked for reads: see AsksAgain.
func followsAgain(m *cluster.Member, e raft.Event) {
	w, f := m.W, followings.Of(m)
	again := f.term == e.Term && f.leader == e.Node
	f.term, f.leader = e.Term, e.Node
	duplicates := plan.FaultDuplicate | plan.FaultDelay
	if !again || !w.Chaos || tapes.Of(m).answers.term != e.Term || !w.Knobs.Drawn.Has(duplicates) {
		return
	}
	w.Apart(func() {
		if !w.Chance(500) || !w.Knobs.Faults.Has(duplicates) {
			return
		}
		w.Reach(record.FollowsAgain)
		m.Tell("is to hear again what n%d has answered before", e.Node)
		long := w.Knobs.ElectionTimeout() / 4
		f.hearsAgain = w.Now + long
		c := client.ClientsOf(w)
		c.Extra(func() {
			for range 3 {
				c.AskLater(m, loop.Between(w.Rand, 0, long), check.Ask{})
			}
		})
	})
}

// AsksAgain sees what a member sends. If it asks its leader on behalf of reads, it may hear the leader's old
// responses.
func AsksAgain(m *cluster.Member, _ raft.NodeID, _ cluster.Packet, msg raft.Message) cluster.Fate {
	w := m.W
	if w.Now < followings.Of(m).hearsAgain {
		w.Apart(func() {
			if _, ok := msg.(raft.ReadIndex); !ok || !w.Chaos {
				return
			}
			for _, p := range tapes.Of(m).answers.packets {
				w.Report.Duplicated++
				w.After(loop.Between(w.Rand, 0, 2*time.Millisecond), func() { w.Network.Arrive(p, m.ID) })
			}
		})
	}
	return cluster.GoesOn
}

// refusal is a leader's rejection of what a member has forwarded to it, in a term that is over. It is kept back.
//
// It can do harm between two steps of the member: an entry of a later term was applied, so the member's proposals
// are known to be lost, and are being given to the next leader. By chance alone no rejection arrives just then.
type refusal struct {
	cluster.Packet
	term  raft.Term
	until time.Duration // then it arrives in any case
}

// KeepsRefusal perhaps keeps a rejection back until its moment, or for two election timeouts.
func KeepsRefusal(from *cluster.Member, to raft.NodeID, p cluster.Packet, msg raft.Message) cluster.Fate {
	const most = 8
	w, m := from.W, from.W.Member(to)
	reply, ok := msg.(raft.ForwardReply)
	if !ok || reply.Reason != raft.RefusedNotLeader || !w.Chaos || !w.Knobs.Faults.Has(plan.FaultDelay) {
		return cluster.GoesOn
	}
	t := tapes.Of(m)
	if len(t.refusals) >= most || !w.Chance(500) {
		return cluster.GoesOn
	}
	w.Strikes(plan.FaultDelay, w.Member(p.From))
	long := 2 * w.Knobs.ElectionTimeout()
	t.refusals = append(t.refusals, refusal{Packet: p, term: reply.Term, until: w.Now + long})
	w.After(long, func() { DeliverRefusals(m, false) })
	return cluster.IsKept
}

// DeliverRefusals delivers the rejections that a member is still to hear, if their time is over, or if their moment
// has come: the member is just applying entries, and is in a later term.
func DeliverRefusals(m *cluster.Member, executes bool) {
	w, t := m.W, tapes.Of(m)
	if len(t.refusals) == 0 || !m.Up || m.Group == nil {
		return
	}
	kept := t.refusals
	t.refusals = nil
	s := m.Group.Status()
	var left []refusal
	for _, r := range kept {
		moment := executes && s.Term > r.term && s.Leader != 0
		if !moment && w.Now < r.until {
			left = append(left, r)
			continue
		}
		w.ReachIf(record.LateRefusal, moment)
		w.Network.Arrive(r.Packet, m.ID)
	}
	t.refusals = append(left, t.refusals...)
}

// outdated is messages to a member by their kind: one of each of the last terms. They are repeated as often as
// anybody likes, and must hold nobody back: a server that took one of them for a sign of life would never stand
// for election.
type outdated [plan.MessageKindsFrequent][]outdatedPacket

type outdatedPacket struct {
	cluster.Packet
	term raft.Term
}

func (o *outdated) add(p cluster.Packet, m raft.Message) {
	const terms = 4 // of which messages are remembered
	term := termOf(m)
	if term == 0 {
		return
	}
	of := &o[plan.KindOf(m)]
	if k := len(*of); k > 0 && (*of)[k-1].term == term {
		return
	}
	if len(*of) == terms {
		*of = append((*of)[:0], (*of)[1:]...)
	}
	*of = append(*of, outdatedPacket{p, term})
}

// termOf is the term to which a message belongs, if it is about elections or entries; zero otherwise. A pre-vote
// belongs to no term.
func termOf(m raft.Message) raft.Term {
	switch m := m.(type) {
	case raft.RequestVote:
		if !m.PreVote {
			return m.Term
		}
	case raft.RequestVoteReply:
		if !m.PreVote {
			return m.Term
		}
	case raft.AppendEntries:
		return m.Term
	case raft.AppendEntriesReply:
		return m.Term
	}
	return 0
}

// Repeat delivers a message of an earlier term than its receiver is in, if there is one.
func Repeat(n *cluster.Network, to *cluster.Member) {
	w := n.W
	kind := w.Rand.IntN(plan.MessageKindsFrequent + 2)
	if kind >= plan.MessageKindsFrequent {
		kind = plan.KindOf(raft.RequestVote{}) // more often, because there are more ways to respond to it
	}
	of := tapes.Of(to).outdated[kind]
	if len(of) == 0 || !to.Up {
		return
	}
	if p := of[w.Rand.IntN(len(of))]; p.term < to.Group.Status().Term {
		w.Report.Duplicated++
		n.Arrive(p.Packet, to.ID)
	}
}

// OutlastLate waits until nothing is late any more that was sent while anything could go wrong, and returns the
// leader, or nil. A late message may be of the leader's own term: when the leader is gone, nobody could tell it
// from a sign of life.
func OutlastLate(w *cluster.World) *cluster.Member {
	w.Run(w.MendedAt+w.Knobs.LateMax, nil)
	w.Run(w.Now+w.Patience(), func() bool { return w.Leader() != nil })
	if w.Failure != nil {
		return nil
	}
	return w.Leader()
}

// OutdatedTimeouts is within how many election timeouts the others have elected a leader: promises last two, and
// votes may be split some times.
const OutdatedTimeouts = 20
