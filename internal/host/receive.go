package host

import (
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// inboxBytesMax bounds the peer messages queued for the shard. Further messages are dropped, as if the network had lost
// them.
const inboxBytesMax = 64 << 20

// Receive handles packets from another member. The transport's readers call it. The host takes ownership of the
// packets.
func (h *Host) Receive(from raft.NodeID, batch []wire.Packet) {
	idle := false
	for i := range batch {
		if b, ok := batch[i].Message.(raft.Beat); ok {
			if h.config.QuiesceAfter > 0 {
				h.shard.inbox.Put(input{kind: inputBeat, from: from, message: b}, messageBytes(b), inboxBytesMax)
			}
			continue
		}
		if m, ok := batch[i].Message.(raft.Digests); ok {
			h.queueDigests(from, m)
			continue
		}
		g := h.Group(batch[i].Group)
		if g == nil { // this host has not joined that group
			h.discovery.Heard(from, batch[i].Group)
			if h.config.Stray != nil {
				h.config.Stray(from, batch[i].Group)
			}
			continue
		}
		idle = h.receive(g, from, batch[i].Message) || idle
	}
	if idle {
		h.shard.stepInline()
	}
}

// receive routes a message to the part that handles it. It reports whether the shard must be woken.
func (h *Host) receive(g *Group, from raft.NodeID, m raft.Message) (idle bool) {
	if h.config.Tracer != nil {
		h.hopMessage(g.id, from, m, trace.Received, trace.Heard)
	}
	if g.ignores(from, m) {
		return false
	}
	switch m := m.(type) {
	case raft.InstallSnapshot:
		// The receiver passes the message to the core once the snapshot is complete.
		h.receiver.Receive(g.receiving, from, m)
	case raft.Repair:
		h.sender.Run(func() { g.filterFetched(from, m) }, messageBytes(m), inboxBytesMax)
	case raft.InstallSnapshotReply:
		if isFetch(m) {
			in := input{kind: inputMessage, group: g, from: from, message: m}
			h.shard.inbox.Put(in, messageBytes(m), inboxBytesMax)
			break
		}
		h.sender.Receive(g.sending, from, m)
	default:
		in := input{kind: inputMessage, group: g, from: from, message: m}
		idle, _ = h.shard.inbox.Add(in, messageBytes(m), inboxBytesMax)
	}
	return idle
}

// messageBytes estimates the memory that a queued message uses.
func messageBytes(m raft.Message) int {
	const overhead = 256
	size := uint64(overhead)
	switch m := m.(type) {
	case raft.AppendEntries:
		for i := range m.Entries {
			size += m.Entries[i].Size()
		}
	case raft.Repair:
		return messageBytes(raft.AppendEntries{Entries: m.Entries})
	case raft.ForwardProposals:
		for i := range m.Commands {
			size += uint64(len(m.Commands[i])) + 32
		}
	case raft.ForwardChange:
		for i := range m.Change.Members {
			member := &m.Change.Members[i]
			size += uint64(len(member.Address)+len(member.Name)+len(member.Data)) + 64
		}
	case raft.Digests:
		size += uint64(len(m.Report))
	case raft.ForwardChangeReply:
		size += uint64(len(m.Detail) + 8*len(m.Unreachable))
	}
	return int(size)
}

// Unreachable is called when the connection to a peer breaks, or cannot be established.
func (h *Host) Unreachable(peer raft.NodeID) {
	h.shard.inbox.Put(input{kind: inputUnreachable, from: peer}, 0, 0)
}

// queueDigests passes a report to the shard.
func (h *Host) queueDigests(from raft.NodeID, m raft.Digests) {
	if g := h.Group(m.Group); g != nil && !g.ignores(from, m) {
		h.shard.inbox.Put(input{kind: inputDigests, group: g, from: from, message: m}, messageBytes(m), inboxBytesMax)
	}
}

// sendReport sends a report about digests, health or a session's response.
func (g *Group) sendReport(to raft.NodeID, report []byte) {
	if !g.isFenced(to) {
		g.host.sendUnlessFailed(to, wire.Packet{Message: raft.Digests{Group: g.id, Report: report}})
	}
}
