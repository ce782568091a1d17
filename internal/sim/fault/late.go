package fault

import (
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// This file delays or replays stale messages so that they arrive when they could do the most harm. A random delay is
// rarely that precise.

// replayLog holds messages that were sent to a member and may be replayed. Each kind has its own trigger: see below.
type replayLog struct {
	acks        []cluster.Packet // the latest acknowledgments from when it was leader
	readReplies readIndexReplies
	rejections  []rejection // currently withheld
	stale       staleMessages
}

var replayLogs = cluster.NewNote[replayLog]()

// RememberForLater adds a message to its receiver's replayLog.
func RememberForLater(w *cluster.World, p cluster.Packet, to raft.NodeID, what wire.Packet) {
	t := replayLogs.Of(w.Member(to))
	if w.Chaos {
		t.addAck(p, what.Message)
		t.readReplies.add(p, what.Message)
	}
	t.stale.add(p, what.Message)
}

// HearAgain may replay old messages to a member, when its core reports the event that triggers them.
func HearAgain(m *cluster.Member, e raft.Event) {
	if e.Kind == raft.EventLeader {
		m.W.Apart(func() { replayAcks(m) })
	}
	if e.Kind == raft.EventFollower && e.Node != 0 {
		recordLeader(m, e)
	}
	if e.Kind == raft.EventTransferEnded {
		transferEnded(m)
	}
}

// acksMax is the minimum number of recent acknowledgments kept for a leader. Up to twice as many are kept.
const acksMax = 16

func (t *replayLog) addAck(p cluster.Packet, m raft.Message) {
	if _, ok := m.(raft.AppendEntriesReply); !ok {
		return
	}
	if len(t.acks) == 2*acksMax {
		t.acks = append(t.acks[:0], t.acks[acksMax:]...)
	}
	t.acks = append(t.acks, p)
}

// replayAcks delivers to a new leader, once more, the acknowledgments from its previous term as leader, which it must
// not count. Sometimes it also cuts off the leader and sends it reads, so that only the old messages could confirm
// them.
func replayAcks(m *cluster.Member) {
	w, n := m.W, m.W.Network
	old := replayLogs.Of(m).acks
	replayLogs.Of(m).acks = nil
	if len(old) == 0 || !w.Chaos || !w.Knobs.Faults.Has(plan.FaultDuplicate|plan.FaultDelay) || !w.Chance(400) {
		return
	}
	timeout := w.Knobs.ElectionTimeout()
	w.Logf("n%d hears again what it was told when it led before", m.ID)
	within := loop.Between(w.Rand, 0, timeout/2)
	for _, p := range old {
		w.Report.Duplicated++
		w.After(loop.Between(w.Rand, 0, within), func() { n.Arrive(p, m.ID) })
	}
	if w.Knobs.Faults.Has(plan.FaultUsurp|plan.FaultPartition) && w.Chance(500) {
		later(m, loop.Between(w.Rand, 0, within), func() {
			cutInbound(n, m)
			for _, p := range old {
				w.After(loop.Between(w.Rand, 0, timeout/8), func() { n.Arrive(p, m.ID) })
			}
			mendAfter(w, timeout)
			probeStaleLeader(w, m, timeout)
		})
	}
}

// readIndexReplies are a leader's first ReadIndex responses to a member in its term. They are replayed when the member
// has lost its leader and follows it again in the same term: they must not satisfy its new requests.
type readIndexReplies struct {
	term    raft.Term
	packets []cluster.Packet
}

func (a *readIndexReplies) add(p cluster.Packet, m raft.Message) {
	const packetsMax = 16
	reply, ok := m.(raft.ReadIndexReply)
	if !ok {
		return
	}
	if a.term != reply.Term {
		*a = readIndexReplies{term: reply.Term}
	}
	if len(a.packets) < packetsMax {
		a.packets = append(a.packets, p)
	}
}

// following is the leader that a process follows, and until when old responses are replayed to it.
type following struct {
	term        raft.Term
	leader      raft.NodeID
	replayUntil time.Duration
}

var followings = cluster.NewProcessNote[following]()

// recordLeader records the leader that a member follows. If that is the same leader and term as before, the member had
// lost it in between, and may be sent reads: see AsksAgain.
func recordLeader(m *cluster.Member, e raft.Event) {
	w, f := m.W, followings.Of(m)
	again := f.term == e.Term && f.leader == e.Node
	f.term, f.leader = e.Term, e.Node
	duplicates := plan.FaultDuplicate | plan.FaultDelay
	if !again || !w.Chaos || replayLogs.Of(m).readReplies.term != e.Term || !w.Knobs.Drawn.Has(duplicates) {
		return
	}
	w.Apart(func() {
		if !w.Chance(500) || !w.Knobs.Faults.Has(duplicates) {
			return
		}
		w.Reach(record.FollowsAgain)
		m.Logf("is to hear again what n%d has answered before", e.Node)
		window := w.Knobs.ElectionTimeout() / 4
		f.replayUntil = w.Now + window
		c := client.ClientsOf(w)
		c.Extra(func() {
			for range 3 {
				c.AskLater(m, loop.Between(w.Rand, 0, window), check.Ask{})
			}
		})
	})
}

// AsksAgain sees each message that a member sends. After a ReadIndex request, it may replay the leader's old responses.
func AsksAgain(m *cluster.Member, _ raft.NodeID, _ cluster.Packet, msg raft.Message) cluster.Fate {
	w := m.W
	if w.Now < followings.Of(m).replayUntil {
		w.Apart(func() {
			if _, ok := msg.(raft.ReadIndex); !ok || !w.Chaos {
				return
			}
			for _, p := range replayLogs.Of(m).readReplies.packets {
				w.Report.Duplicated++
				w.After(loop.Between(w.Rand, 0, 2*time.Millisecond), func() { w.Network.Arrive(p, m.ID) })
			}
		})
	}
	return cluster.GoesOn
}

// rejection is a former leader's withheld rejection of proposals that a member forwarded to it.
//
// It can do harm between two steps of the member: an entry of a later term was applied, so the member's proposals are
// known to be lost, and are being forwarded to the next leader. A random delay does not hit that window.
type rejection struct {
	cluster.Packet
	term  raft.Term
	until time.Duration // it is delivered by then in any case
}

// KeepsRejection may withhold a rejection until that window, or for at most two election timeouts.
func KeepsRejection(from *cluster.Member, to raft.NodeID, p cluster.Packet, msg raft.Message) cluster.Fate {
	const rejectionsMax = 8
	w, m := from.W, from.W.Member(to)
	reply, ok := msg.(raft.ForwardReply)
	if !ok || reply.Reason != raft.RefusedNotLeader || !w.Chaos || !w.Knobs.Faults.Has(plan.FaultDelay) {
		return cluster.GoesOn
	}
	t := replayLogs.Of(m)
	if len(t.rejections) >= rejectionsMax || !w.Chance(500) {
		return cluster.GoesOn
	}
	w.Strikes(plan.FaultDelay, w.Member(p.From))
	delay := 2 * w.Knobs.ElectionTimeout()
	t.rejections = append(t.rejections, rejection{Packet: p, term: reply.Term, until: w.Now + delay})
	w.After(delay, func() { DeliverRejections(m, false) })
	return cluster.IsKept
}

// DeliverRejections delivers a member's withheld rejections if their deadline has passed, or if the member is applying
// entries and is in a later term.
func DeliverRejections(m *cluster.Member, applying bool) {
	w, t := m.W, replayLogs.Of(m)
	if len(t.rejections) == 0 || !m.Up || m.Group == nil {
		return
	}
	kept := t.rejections
	t.rejections = nil
	s := m.Group.Status()
	var left []rejection
	for _, r := range kept {
		inWindow := applying && s.Term > r.term && s.Leader != 0
		if !inWindow && w.Now < r.until {
			left = append(left, r)
			continue
		}
		w.ReachIf(record.LateRejection, inWindow)
		w.Network.Arrive(r.Packet, m.ID)
	}
	t.rejections = append(left, t.rejections...)
}

// staleMessages holds messages to a member by kind, one from each recent term. However often they are replayed, they
// must not delay an election: a server that took one as a sign of a live leader would never campaign.
type staleMessages [plan.MessageKindsFrequent][]stalePacket

type stalePacket struct {
	cluster.Packet
	term raft.Term
}

func (o *staleMessages) add(p cluster.Packet, m raft.Message) {
	const terms = 4 // how many terms are kept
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
	*of = append(*of, stalePacket{p, term})
}

// termOf returns the term of an election or replication message, and zero for any other. A pre-vote belongs to no term.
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

// Repeat replays a message from a term before its receiver's current one, if there is one.
func Repeat(n *cluster.Network, to *cluster.Member) {
	w := n.W
	kind := w.Rand.IntN(plan.MessageKindsFrequent + 2)
	if kind >= plan.MessageKindsFrequent {
		kind = plan.KindOf(raft.RequestVote{}) // more often, because there are more ways to respond to it
	}
	of := replayLogs.Of(to).stale[kind]
	if len(of) == 0 || !to.Up {
		return
	}
	if p := of[w.Rand.IntN(len(of))]; p.term < to.Group.Status().Term {
		w.Report.Duplicated++
		n.Arrive(p.Packet, to.ID)
	}
}

// OutlastLate waits until all messages delayed during the fault phase have arrived, and returns the leader, or nil. A
// late message may be from the leader's own term: once the leader is gone, it would look like a sign of life.
func OutlastLate(w *cluster.World) *cluster.Member {
	w.Run(w.MendedAt+w.Knobs.LateMax, nil)
	w.Run(w.Now+w.Patience(), func() bool { return w.Leader() != nil })
	if w.Failure != nil {
		return nil
	}
	return w.Leader()
}

// OutdatedTimeouts is the number of election timeouts within which the others must elect a leader: promises last two,
// and there may be several split votes.
const OutdatedTimeouts = 20
