package sender

import (
	"time"

	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// work is an item in the inbox. Step calls it with the time.
type work func(now time.Duration)

// Replies are dropped beyond repliesBytesMax in the inbox. Each counts as replyBytes.
const repliesBytesMax, replyBytes = 8 << 20, 256

// SendSnapshot starts a transfer to a peer that needs compacted entries.
func (s *Sender) SendSnapshot(g *Group, peer raft.NodeID) {
	s.inbox.Put(func(now time.Duration) {
		// Otherwise this member asked as the leader of an earlier term, and the new leader has requested nothing.
		if _, leader := g.replica.Leadership(); leader != peer {
			s.startStream(g, peer, 1, now)
		}
	}, 0, 0)
}

// SendEntries has old entries loaded for a peer, within the rate limit.
func (s *Sender) SendEntries(g *Group, load raft.Load) {
	s.inbox.Put(func(time.Duration) { s.loads = append(s.loads, loadWork{g, load}) }, 0, 0)
}

// Receive queues a peer's reply.
func (s *Sender) Receive(g *Group, from raft.NodeID, r raft.InstallSnapshotReply) {
	s.inbox.Put(func(now time.Duration) { s.routeReply(g, from, &r, now) }, replyBytes, repliesBytesMax)
}

// AddOutgoing passes on an outgoing snapshot that is complete.
func (s *Sender) AddOutgoing(g *Group, m snapshot.Meta) {
	s.inbox.Put(func(now time.Duration) { s.addOutgoing(g, m, now) }, 0, 0)
}

// AddCheckpoint passes on the result of Replica.TakeCheckpoint.
func (s *Sender) AddCheckpoint(g *Group, c Checkpoint) {
	s.inbox.Put(func(now time.Duration) { s.handleCheckpoint(g, c, now) }, 0, 0)
}

// Run queues other work that reads the disk for a peer. It counts as bytes, and is dropped if limit is not zero and
// the inbox has that much.
func (s *Sender) Run(job func(), bytes, limit int) {
	s.inbox.Put(func(time.Duration) { job() }, bytes, limit)
}

// Barrier releases the resources of a group that has stopped, and then calls Replica.Drained.
func (s *Sender) Barrier(g *Group) { s.inbox.Put(func(time.Duration) { s.barrier(g) }, 0, 0) }

// Idle reports whether the inbox is empty.
func (s *Sender) Idle() bool { return s.inbox.Empty() }

// Woken returns the channel on which the caller of Step waits for work.
func (s *Sender) Woken() <-chan struct{} { return s.inbox.Woken() }
