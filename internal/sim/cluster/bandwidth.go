package cluster

import (
	"time"

	"github.com/balsa-raft/balsa/internal/network/control"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// In some runs with delays, links are thin during the fault phase. A message then waits behind those before it on its
// connection, and its urgent part overtakes them, as in package transport.

const (
	// backlogMin is the wait from which a message has a copy on the control connection.
	backlogMin = 10 * time.Millisecond
	// backlogMax bounds the wait, or a backlog could outlast the fault phase for minutes.
	backlogMax = 2 * time.Second
)

// bytesPerSecond returns the bandwidth of each connection, or zero if it is unlimited.
func (n *Network) bytesPerSecond() int64 {
	w := n.W
	if !w.Chaos || !w.Knobs.Faults.Has(plan.FaultDelay) || w.Now < n.QuickUntil {
		return 0
	}
	rates := [8]int64{2 << 10, 8 << 10, 32 << 10}
	return rates[loop.Mix(w.Seed, plan.OfLink)%uint64(len(rates))]
}

// serialize returns how long a message takes to leave its connection.
func (n *Network) serialize(p Packet, to raft.NodeID, m raft.Message) time.Duration {
	l := n.Link(p.From, to)
	b := &l.main
	if _, ok := m.(raft.InstallSnapshot); ok {
		b = &l.bulk
	}
	b.BytesPerSecond = n.bytesPerSecond()
	if b.BytesPerSecond == 0 {
		return 0
	}
	if b.Wait(n.W.Now) >= backlogMax {
		return backlogMax
	}
	return min(b.Pass(len(p.Bytes), n.W.Now), backlogMax)
}

// expedite sends the urgent part of a message on the control connection.
func (n *Network) expedite(p Packet, to raft.NodeID, m raft.Message) {
	if urgent := control.Copy(m); urgent != nil {
		p.Bytes = wire.AppendPacket(nil, wire.Packet{Group: p.group, Message: urgent})
		n.arriveAfter(n.drawLatency(n.Link(p.From, to)), p, to)
	}
}
