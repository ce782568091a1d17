package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/sim/link"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Network delivers packets between members as bytes, so members never share memory.
type Network struct {
	W      *World
	links  [][]Link     // from, to
	Sent   [][]Packet   // by receiver: the latest packets from all senders
	Parted [][2]*Member // pairs of members that are permanently partitioned

	SeveredAt time.Duration // on a cut link, everything sent until then is lost
	Cuts      int           // counts link cuts; a fault skips its scheduled heal if this has changed

	QuickUntil time.Duration // until then, no message is dropped or delayed at random
}

// Packet is an encoded message that was sent.
type Packet struct {
	From        raft.NodeID
	id          uint64        // the message's number in the trace
	Incarnation uint64        // of its sender's data directory
	At          time.Duration // when it was sent
	Bytes       []byte
	group       raft.GroupID // may be zero for the first group
	stamp       stamp.Stamp
}

// Message returns the number that the packet's message has in the trace.
func (p Packet) Message() uint64 { return p.id }

// PacketOf wraps b in a packet that has the number of the most recently sent message.
func (n *Network) PacketOf(from *Member, b []byte) Packet {
	return Packet{
		From: from.ID, id: uint64(n.W.Report.Messages), Incarnation: from.Identity.Incarnation, At: n.W.Now, Bytes: b,
		stamp: from.latestStamp(),
	}
}

// Link is one direction between two members.
type Link struct {
	Cut        bool
	Connection connection
	rand       *rand.Rand
	sent       [plan.MessageKinds]int // messages of each kind
	last       time.Duration          // the latest arrival time so far, ignoring deliberately delayed messages
	earliest   time.Duration          // in a run without reordering, the next message arrives no earlier
	main, bulk link.Bottleneck        // see bandwidth.go

	SlowBy, SlowUntil time.Duration // messages sent before SlowUntil are delayed by SlowBy
}

func newNetwork(w *World) *Network {
	n := &Network{W: w, links: make([][]Link, len(w.Members)), Sent: make([][]Packet, len(w.Members))}
	for i := range n.links {
		n.links[i] = make([]Link, len(w.Members))
		for to := range n.links[i] {
			n.links[i][to].rand = w.Stream(plan.OfLink, uint64(i+1)<<16|uint64(to+1), 0)
		}
	}
	return n
}

func (n *Network) Link(from, to raft.NodeID) *Link { return &n.links[from-1][to-1] }

// send sends a member's packet.
func (n *Network) send(from *Member, to raft.NodeID, p wire.Packet) {
	w, hooks := n.W, n.hooksOf(p.Group)
	for _, f := range w.Hooks.GroupSends {
		f(from, to, p.Group, p.Message)
	}
	for _, f := range hooks.Sends {
		f(from, to, p.Message)
	}
	if w.Failure != nil {
		return
	}
	b := wire.AppendPacket(nil, p)
	if limit := wire.PacketSizeMax(p); len(b) > limit {
		w.Fail("Assertion", "packet is %d bytes long; the limit is %d", len(b), limit)
	}
	w.Mix(uint64(from.ID), uint64(to))
	w.Trace = loop.MixBytes(w.Trace, b)
	w.Report.Messages++
	n.remember(from, to, b, p)
	n.record(record.TraceSend, from.ID, to, uint64(w.Report.Messages), p)
	l, kind := n.Link(from.ID, to), plan.KindOf(p.Message)
	l.sent[kind]++
	w.With(w.Stream(plan.OfLink, uint64(from.ID)<<16|uint64(to), uint64(l.sent[kind])<<8|uint64(kind+1)), func() {
		n.transmit(from, to, p, b)
	})
}

// hooksOf returns the hooks that see the messages of a group.
func (n *Network) hooksOf(id raft.GroupID) *Hooks {
	if isExtraGroup(id) {
		return &noHooks
	}
	return &n.W.Hooks
}

var noHooks Hooks

// record adds a message to the trace, which covers only the first group.
func (n *Network) record(kind string, from, to raft.NodeID, id uint64, p wire.Packet) {
	if !isExtraGroup(p.Group) {
		n.W.RecordMessage(kind, from, to, id, p.Message)
	}
}

// logMessage adds a message to the story. how says what happened to it, and is empty if it arrived.
func (n *Network) logMessage(how string, from, to raft.NodeID, p wire.Packet) {
	if n.W.Story != nil && isExtraGroup(p.Group) {
		how = strings.TrimSpace(fmt.Sprintf("%s in group %d", how, p.Group))
	}
	n.W.LogMessage(how, from, to, p.Message)
}

// remember keeps a packet for Echo, and passes it to the hooks.
func (n *Network) remember(from *Member, to raft.NodeID, b []byte, what wire.Packet) {
	sent := &n.Sent[to-1]
	if len(*sent) == 2*echoMax {
		*sent = append((*sent)[:0], (*sent)[echoMax:]...)
	}
	p := n.PacketOf(from, b)
	p.group = what.Group
	*sent = append(*sent, p)
	for _, f := range n.hooksOf(what.Group).Sent {
		f(n.W, p, to, what)
	}
}

// echoMax is how many of the last packets to a member Echo can deliver again. Up to twice as many are kept.
const echoMax = 40

// drawMessageFault draws the random faults for a message.
func (n *Network) drawMessageFault(from, to raft.NodeID, kind int) (lost, late, twice, lateCopy bool) {
	w, l := n.W, n.Link(from, to)
	messageFault, faults := w.Knobs.Kinds[kind], w.Knobs.Faults
	if !w.Chaos || w.Now < n.QuickUntil {
		faults = 0
	}
	// All four are drawn even if the run does not have those faults, so that later draws stay the same.
	lost, late = w.Chance(messageFault.Lost), w.Chance(messageFault.Late)
	twice, lateCopy = w.Chance(messageFault.Duplicated), w.Chance(w.Knobs.LateCopies)
	lost, late = lost && faults.Has(plan.FaultLoss), late && faults.Has(plan.FaultDelay)
	twice = twice && faults.Has(plan.FaultDuplicate)
	if (lost || late || twice) && !l.Cut && w.LeavesOut(plan.MessageFaultOn(from, to, kind, l.sent[kind])) {
		return false, false, false, lateCopy
	}
	return lost, late, twice, lateCopy
}

// transmit applies faults and hooks to a message, and schedules its delivery unless it is dropped.
func (n *Network) transmit(from *Member, to raft.NodeID, what wire.Packet, b []byte) {
	w, l, m, hooks := n.W, n.Link(from.ID, to), what.Message, n.hooksOf(what.Group)
	lost, late, twice, lateCopy := n.drawMessageFault(from.ID, to, plan.KindOf(m))
	p := n.PacketOf(from, b)
	p.group = what.Group
	if l.Cut || lost || n.isLost(p, to, m) {
		w.Report.Lost++
		n.record(record.TraceLost, from.ID, to, p.id, what)
		if l.Cut {
			l.Connection = connection{}
		} else {
			w.Strikes(plan.FaultLoss, from)
			n.logMessage("is lost", from.ID, to, what)
		}
		return
	}
	if late {
		w.Strikes(plan.FaultDelay, from)
	}
	fate := GoesOn
	for _, f := range hooks.Leaves {
		if fate = max(fate, f(from, to, p, m)); fate == IsGone {
			return
		}
	}
	if fate == GoesOn {
		wait := n.serialize(p, to, m)
		n.scheduleDelivery(p, to, wait, late)
		if wait > backlogMin {
			n.expedite(p, to, m)
		}
	}
	if twice {
		w.Strikes(plan.FaultDuplicate, from)
		w.Report.Duplicated++
		n.scheduleDelivery(p, to, 0, lateCopy)
	}
	for _, f := range hooks.Left {
		f(from, to, m)
	}
}

// isLost reports whether a hook drops a message that was not dropped at random.
func (n *Network) isLost(p Packet, to raft.NodeID, m raft.Message) bool {
	for _, f := range n.hooksOf(p.group).Loses {
		if f(n.W, p, to, m) {
			return true
		}
	}
	return false
}

// LatencyCalm is the maximum network latency once all faults are healed. It is far below an election timeout.
const LatencyCalm = 20 * time.Millisecond

// LatencyAttack is the maximum network latency until QuickUntil: a fault that attacks a leader's lease needs its
// messages to arrive on time.
const LatencyAttack = 10 * time.Millisecond

func (n *Network) drawLatency(l *Link) time.Duration {
	w := n.W
	latency := w.Knobs.Latency
	if !w.Chaos {
		latency = min(latency, LatencyCalm)
	}
	if w.Now < n.QuickUntil {
		latency = min(latency, LatencyAttack)
	}
	delay := loop.Between(w.Rand, latency/10, latency)
	if w.Now < l.SlowUntil {
		delay += l.SlowBy
	}
	return delay
}

// scheduleDelivery makes a message arrive after its wait for the link, and a random latency.
func (n *Network) scheduleDelivery(p Packet, to raft.NodeID, wait time.Duration, late bool) {
	w, l := n.W, n.Link(p.From, to)
	delay := wait + n.drawLatency(l)
	switch {
	case late:
		delay += loop.Between(w.Rand, 0, w.Knobs.LateMax)
	case !w.Chaos || !w.Knobs.Faults.Has(plan.FaultReorder):
		l.earliest = max(l.earliest, w.Now+delay)
		delay = l.earliest - w.Now
	default:
		if w.Now+delay < l.last {
			w.Strikes(plan.FaultReorder, w.Member(p.From))
		}
		l.last = max(l.last, w.Now+delay)
	}
	n.arriveAfter(delay, p, to)
}

func (n *Network) arriveAfter(delay time.Duration, p Packet, to raft.NodeID) {
	w := n.W
	if !isExtraGroup(p.group) {
		w.RecordWay(p.From, to, p.id, w.Now+delay)
	}
	w.After(delay, func() { n.Arrive(p, to) })
}

// Arrive delivers a packet to its receiver, unless it is dropped on arrival.
func (n *Network) Arrive(sent Packet, to raft.NodeID) {
	w, m, from := n.W, n.W.Member(to), sent.From
	sender := w.Member(from)
	if slices.Contains(sender.Emptied, sent.Incarnation) && sender.Identity.Incarnation != sent.Incarnation {
		return // its connection was closed long ago
	}
	if !m.Up || n.arePartitioned(sender, m) || n.isSevered(sent, to) || !n.admits(sender, m, sent.Incarnation) {
		w.Report.Lost++
		n.record(record.TraceLost, from, to, sent.id, wire.Packet{Group: sent.group})
		return
	}
	p, err := wire.DecodePacket(slices.Clone(sent.Bytes))
	if err != nil {
		w.Fail("Assertion", "a packet from n%d to n%d cannot be decoded: %v", from, to, err)
		return
	}
	n.logMessage("", from, to, p)
	n.record(record.TraceArrive, from, to, sent.id, p)
	hooks := n.hooksOf(p.Group)
	for _, f := range hooks.Arrives {
		if f(m, sent, p.Message) {
			return
		}
	}
	m.recordStamp(sent)
	m.Host.Receive(from, []wire.Packet{p})
	for _, f := range hooks.Received {
		f(m, p.Message)
	}
	m.Wake()
}

// isSevered reports whether a packet is lost because its link is cut. What was in flight when the link was cut may
// still arrive.
func (n *Network) isSevered(sent Packet, to raft.NodeID) bool {
	l := n.Link(sent.From, to)
	return l.Cut && (sent.At <= n.SeveredAt || l.rand.IntN(1000) < 700)
}

// Echo redelivers some of the latest packets to a member. Its next incarnation may receive them.
func (n *Network) Echo(to raft.NodeID) {
	sent := n.Sent[to-1]
	sent = sent[max(0, len(sent)-loop.Pick(n.W.Rand, 4, 10, echoMax)):]
	perMille := loop.Pick(n.W.Rand, 100, 300, 900)
	longest := loop.Pick(n.W.Rand, n.W.Knobs.Latency, n.W.Knobs.ElectionTimeout()/4)
	for _, p := range sent {
		if n.W.Chance(perMille) {
			n.W.Report.Duplicated++
			n.W.After(loop.Between(n.W.Rand, 0, longest), func() { n.Arrive(p, to) })
		}
	}
}

// reportDisconnect notifies some of the other members that a member's connections have closed.
func (n *Network) reportDisconnect(of *Member) {
	for _, m := range n.W.Members {
		if m != of && m.Up && n.W.Chance(500) {
			n.W.After(loop.Between(n.W.Rand, 0, 200*time.Millisecond), func() { n.Rumour(m, of.ID) })
		}
	}
}

// Rumour reports to a member that a peer is unreachable, which may be false.
func (n *Network) Rumour(m *Member, of raft.NodeID) {
	if m.Up {
		n.W.Strikes(plan.FaultRumour, m)
		m.Logf("hears that n%d cannot be reached", of)
		m.Host.Unreachable(of)
		m.Wake()
	}
}

// arePartitioned reports whether two members are permanently partitioned from each other.
func (n *Network) arePartitioned(a, b *Member) bool {
	return slices.Contains(n.Parted, [2]*Member{a, b}) || slices.Contains(n.Parted, [2]*Member{b, a})
}

// HearEachOther reports whether no link between two members is cut.
func (n *Network) HearEachOther(a, b *Member) bool {
	return a == b || !n.Link(a.ID, b.ID).Cut && !n.Link(b.ID, a.ID).Cut
}

// Heal restores all links.
func (n *Network) Heal() {
	for _, row := range n.links {
		for i := range row {
			row[i].Cut, row[i].SlowUntil = false, 0
		}
	}
}

// CutBeyond cuts about half of the links, each direction independently. Links within core stay up.
func (n *Network) CutBeyond(core map[raft.NodeID]bool) {
	for _, m := range n.W.Members {
		for _, o := range n.W.Members {
			n.Link(m.ID, o.ID).Cut = m != o && !(core[m.ID] && core[o.ID]) && n.W.Chance(500)
		}
	}
}

// CutBetween partitions the members in a from the others, and heals all other links.
func (n *Network) CutBetween(a map[raft.NodeID]bool) {
	for _, m := range n.W.Members {
		for _, o := range n.W.Members {
			n.Link(m.ID, o.ID).Cut = a[m.ID] != a[o.ID]
		}
	}
}

// LeaveAlone isolates a member, and heals all other links.
func (n *Network) LeaveAlone(m *Member) { n.CutBetween(map[raft.NodeID]bool{m.ID: true}) }

// cutLinks returns the links that are cut, for the trace.
func (n *Network) cutLinks() (cut []record.TraceLink) {
	for _, m := range n.W.Members {
		for _, o := range n.W.Members {
			if n.Link(m.ID, o.ID).Cut {
				cut = append(cut, record.TraceLink{From: m.ID, To: o.ID})
			}
		}
	}
	return cut
}

func (n *Network) String() string {
	var cuts []string
	for _, m := range n.W.Members {
		for _, o := range n.W.Members {
			if n.Link(m.ID, o.ID).Cut {
				cuts = append(cuts, fmt.Sprintf("n%d->n%d", m.ID, o.ID))
			}
		}
	}
	return fmt.Sprintf("links cut: %v", cuts)
}
