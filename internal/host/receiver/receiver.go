// Package receiver writes the snapshots and checkpoints that other members send. It passes one on only when it is
// complete, verified and durable.
package receiver

import (
	"log/slog"
	"time"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/queue"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// Host is what a Receiver needs of its member.
type Host interface {
	// Err is not nil once the member has stopped.
	Err() error
	Identity() directory.Identity
	// Send never blocks, and may lose the packet.
	Send(to raft.NodeID, p wire.Packet)
	// TookSince reports the duration of a transfer. start is a result of Now.
	TookSince(part trace.Part, peer raft.NodeID, start time.Duration)
	Now() time.Duration
}

// Replica is a group on this member, as the receiver sees it. No method blocks.
type Replica interface {
	// Err is not nil once the group has stopped, and Interrupted already once it is leaving.
	Err() error
	Interrupted() error
	Term() raft.Term
	// Applied returns the last entry that the state machine reflects.
	Applied() raft.Index

	// Received reports that a snapshot is durable, and Install then passes its last message to the core.
	Received(snapshot.Meta)
	Install(from raft.NodeID, m raft.InstallSnapshot)
	// Drained reports that the receiver has handled a Barrier.
	Drained()
}

// Group is the receiver's state of one group.
type Group struct {
	id          raft.GroupID
	replica     Replica
	checkpoints checkpoint.Store // nil if it has none
	incoming    incoming
}

// NewGroup returns the state of a group that was just joined.
func NewGroup(id raft.GroupID, replica Replica, checkpoints checkpoint.Store) *Group {
	return &Group{id: id, replica: replica, checkpoints: checkpoints}
}

// Receiver owns the incoming transfers of all groups. One goroutine calls Step, and any may call the other methods.
type Receiver struct {
	host        Host
	snapshots   *snapshot.Store
	checkpoints checkpoint.Dir
	logger      *slog.Logger
	inbox       *queue.Inbox[receiveWork]
	batch       []receiveWork // scratch
}

// receiveWork is a chunk, a Release or a Barrier.
type receiveWork struct {
	group   *Group
	from    raft.NodeID
	chunk   raft.InstallSnapshot
	release raft.Index
	barrier bool
}

// inboxBytesMax bounds the queued chunks. Further chunks are dropped, and the sender retransmits them.
const inboxBytesMax = 8 << 20

// New returns an idle Receiver.
func New(host Host, snapshots *snapshot.Store, checkpoints checkpoint.Dir, logger *slog.Logger) *Receiver {
	inbox := queue.NewInbox[receiveWork]()
	return &Receiver{host: host, snapshots: snapshots, checkpoints: checkpoints, logger: logger, inbox: inbox}
}

// Receive queues a chunk.
func (r *Receiver) Receive(g *Group, from raft.NodeID, m raft.InstallSnapshot) {
	const overhead = 256
	r.inbox.Put(receiveWork{group: g, from: from, chunk: m}, overhead+len(m.Data)+len(m.Configuration), inboxBytesMax)
}

// Release has the checkpoints up to an entry removed, which are obsolete.
func (r *Receiver) Release(g *Group, upTo raft.Index) {
	r.inbox.Put(receiveWork{group: g, release: upTo}, 0, 0)
}

// Barrier aborts the transfer of a group that has stopped, and then calls Replica.Drained.
func (r *Receiver) Barrier(g *Group) { r.inbox.Put(receiveWork{group: g, barrier: true}, 0, 0) }

// Idle reports whether the inbox is empty.
func (r *Receiver) Idle() bool { return r.inbox.Empty() }

// Woken returns the channel on which the caller of Step waits for work.
func (r *Receiver) Woken() <-chan struct{} { return r.inbox.Woken() }

// Step writes the queued chunks. It reports whether there is more to do.
func (r *Receiver) Step(now time.Duration) (more bool) {
	r.batch = r.inbox.Take(r.batch)
	for i := range r.batch {
		switch work := &r.batch[i]; {
		case work.barrier:
			work.group.incoming.drop()
			work.group.replica.Drained()
		case work.release > 0:
			r.release(work.group, work.release)
		default:
			r.handleChunk(work, now)
		}
	}
	return !r.inbox.Empty()
}
