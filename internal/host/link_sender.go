package host

import (
	"github.com/balsa-raft/balsa/internal/host/sender"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// senderLink implements sender.Host, and senderGroupLink sender.Replica. The sender's goroutine calls them.
type (
	senderLink      struct{ host *Host }
	senderGroupLink struct{ group *Group }
)

func newSender(h *Host) *sender.Sender {
	o := &h.config.Compaction
	return sender.New(sender.Config{
		ID: h.config.ID, Snapshots: h.snapshots, Logger: h.logger, Meter: h.config.Meter,
		ChunkBytes: o.ChunkBytes, BytesPerSecond: o.BytesPerSecond, EntryBytesPerSecond: o.EntryBytesPerSecond,
	}, senderLink{h})
}

func (l senderLink) Err() error                         { return l.host.Err() }
func (l senderLink) Send(to raft.NodeID, p wire.Packet) { l.host.sendUnlessFailed(to, p) }
func (l senderLink) Appended() uint64                   { return l.host.appended.Load() }
func (l senderLink) Outgoing() *snapshot.Store          { return l.host.outgoing.Load() }

func (l senderLink) LastAppended() sender.Replica {
	if g := l.host.Group(raft.GroupID(l.host.lastAppended.Load())); g != nil {
		return senderGroupLink{g}
	}
	return nil
}

func (l senderGroupLink) Err() error          { return l.group.Err() }
func (l senderGroupLink) IsLeaving() bool     { return l.group.leaving.Load() != nil }
func (l senderGroupLink) Status() raft.Status { return l.group.Status().Status }
func (l senderGroupLink) Applied() raft.Index { return l.group.AppliedIndex() }
func (l senderGroupLink) Load(load raft.Load) int64 {
	return l.group.host.load(loadWork{l.group, load})
}
func (l senderGroupLink) Drained() { l.group.host.writer.Barrier(l.group) }

func (l senderGroupLink) Leadership() (raft.Term, raft.NodeID) {
	g := l.group
	g.statusMu.Lock()
	defer g.statusMu.Unlock()
	return g.status.Term, g.status.Leader
}

func (l senderGroupLink) ReplaceSnapshot(minIndex raft.Index) {
	l.group.host.applier.put(applyWork{group: l.group, corrupt: minIndex})
}

func (l senderGroupLink) TakeOutgoing(minIndex raft.Index) {
	l.group.host.applier.put(applyWork{group: l.group, outgoing: minIndex})
}

func (l senderGroupLink) TakeCheckpoint(minIndex raft.Index) {
	l.group.host.applier.put(applyWork{group: l.group, checkpoint: &checkpointWork{minIndex: minIndex}})
}

func (l senderGroupLink) SnapshotSent(peer raft.NodeID) {
	l.group.host.shard.inbox.Put(input{kind: inputSnapshotSent, group: l.group, from: peer}, 0, 0)
}
