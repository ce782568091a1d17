package host

import (
	"time"

	"github.com/balsa-raft/balsa/internal/host/receiver"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// receiverLink implements receiver.Host, and receiverGroupLink receiver.Replica. The receiver's goroutine calls them.
type (
	receiverLink      struct{ host *Host }
	receiverGroupLink struct{ group *Group }
)

func newReceiver(h *Host) *receiver.Receiver {
	return receiver.New(receiverLink{h}, h.snapshots, h.checkpoints(), h.logger)
}

func (l receiverLink) Err() error                         { return l.host.Err() }
func (l receiverLink) Identity() Identity                 { return l.host.Identity() }
func (l receiverLink) Send(to raft.NodeID, p wire.Packet) { l.host.sendUnlessFailed(to, p) }
func (l receiverLink) Now() time.Duration                 { return l.host.now() }

func (l receiverLink) TookSince(part trace.Part, peer raft.NodeID, start time.Duration) {
	l.host.tookSince(part, peer, start)
}

func (l receiverGroupLink) Err() error          { return l.group.Err() }
func (l receiverGroupLink) Interrupted() error  { return l.group.host.interrupted(l.group.id) }
func (l receiverGroupLink) Term() raft.Term     { return raft.Term(l.group.term.Load()) }
func (l receiverGroupLink) Applied() raft.Index { return l.group.AppliedIndex() }
func (l receiverGroupLink) Drained() {
	l.group.host.applier.put(applyWork{group: l.group, barrier: true})
}

func (l receiverGroupLink) Install(from raft.NodeID, m raft.InstallSnapshot) {
	l.group.host.shard.inbox.Put(input{kind: inputMessage, group: l.group, from: from, message: m}, 0, 0)
}

// Received passes the shard a snapshot for a state machine that has lost its state.
func (l receiverGroupLink) Received(m snapshot.Meta) {
	g := l.group
	//mutant:true 2 lost-state-restored-from-old-snapshot
	if g.recovery.stateLost.Load() && m.Index >= g.recovery.minIndex {
		g.recovery.received.Store(true)
		g.host.shard.inbox.Put(input{kind: inputStateReceived, group: g, snapshot: &m}, 0, 0)
	}
}
