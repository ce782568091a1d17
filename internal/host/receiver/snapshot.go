package receiver

import (
	"errors"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// incoming is a snapshot that a group is receiving.
type incoming struct {
	meta     snapshot.Meta
	receiver *snapshot.Receiver // this and files are nil once it is complete
	files    *checkpoint.Receiver
	started  time.Duration // by Host.Now
	buffer   []byte        // for decompressed chunks
	origin   origin
}

func (r *Receiver) handleChunk(work *receiveWork, now time.Duration) {
	g, c := work.group, &work.chunk
	//mutant:replace c.Term c.LastIncludedTerm chunk-judged-by-the-snapshots-term
	isStale := c.Term < g.replica.Term() && !g.incoming.isContinuedBy(work.from, c)
	if g.replica.Err() != nil || r.host.Err() != nil || isStale {
		return // this member has stopped, or the leader was deposed
	}
	switch {
	case c.LastIncludedIndex == checkpoint.ProbeIndex:
		r.respondToProbe(g, work.from, c)
	case !r.keepsPreviousTransfer(work, now):
		r.acceptChunk(work, now)
	case g.incoming.isComplete(g.incoming.meta):
		r.installInstead(work)
	}
}

func metaOf(group raft.GroupID, c *raft.InstallSnapshot) snapshot.Meta {
	return snapshot.Meta{
		Group: group, Index: c.LastIncludedIndex, Term: c.LastIncludedTerm, Configuration: c.Configuration,
	}
}

func (r *Receiver) acceptChunk(work *receiveWork, now time.Duration) {
	g, c := work.group, &work.chunk
	meta := metaOf(g.id, c)
	wasComplete := g.incoming.isComplete(meta)
	offset, err := r.write(g, meta, c)
	g.incoming.origin = origin{work.from, c.Term, now}
	if err != nil && g.replica.Interrupted() != nil {
		g.incoming.drop()
		return
	}
	if err != nil {
		r.logger.Warn("failed to receive snapshot; the leader will retry",
			"group", uint64(g.id), "index", uint64(meta.Index), "error", err)
		r.host.TookSince(trace.ReceivingFailed, work.from, g.incoming.started)
		g.incoming.drop()
		offset = 0
	}
	r.host.Send(work.from, wire.Packet{Group: g.id, Message: raft.InstallSnapshotReply{
		Term: c.Term, LastIncludedIndex: meta.Index, Offset: offset,
	}})
	if err == nil && g.incoming.isComplete(meta) {
		if !wasComplete {
			r.host.TookSince(trace.Receiving, work.from, g.incoming.started)
		}
		g.replica.Received(meta)
		if c.LeaderID == r.host.Identity().Member {
			return // this member asked for it as the leader, and only its state machine needs it
		}
		final := *c
		final.Data = nil
		g.replica.Install(work.from, final)
	}
}

// drop aborts an incomplete transfer. The received data stays on disk, so that the transfer can be resumed.
func (in *incoming) drop() {
	if in.receiver != nil {
		in.receiver.Close()
	}
	if in.files != nil {
		in.files.Close()
	}
	*in = incoming{}
}

func (in *incoming) isOf(meta snapshot.Meta) bool {
	return in.meta.Index == meta.Index && in.meta.Term == meta.Term
}

func (in *incoming) isComplete(meta snapshot.Meta) bool {
	return in.isOf(meta) && in.receiver == nil && in.files == nil
}

// write appends a chunk, and returns how many bytes of the snapshot have been received.
func (r *Receiver) write(g *Group, meta snapshot.Meta, c *raft.InstallSnapshot) (offset uint64, err error) {
	in := &g.incoming
	if in.isComplete(meta) {
		return c.Size, nil // complete already: the response was lost
	}
	if c.Size&checkpoint.SizeFlag != 0 && g.checkpoints != nil {
		return r.writeCheckpoint(g, meta, c)
	}
	if !in.isOf(meta) || in.files != nil {
		in.drop()
		if err := r.removeUnfinished(g, checkpoint.Key{}); err != nil {
			return 0, err
		}
		in.meta, in.started = meta, r.host.Now()
		in.receiver, err = r.snapshots.Receive(meta, int64(c.Size))
		if errors.Is(err, snapshot.ErrExists) {
			return c.Size, nil // it was received before a restart, or this member wrote it itself
		}
		if err != nil {
			return 0, err
		}
	}
	if int64(c.Offset) == in.receiver.Offset() && len(c.Data) > 0 {
		if err := in.receiver.Write(int64(c.Offset), c.Data); err != nil {
			return 0, err
		}
	}
	offset = uint64(in.receiver.Offset())
	if offset < c.Size {
		return offset, nil
	}
	//mutant:skip received-snapshot-not-committed
	if err := in.receiver.Commit(); err != nil {
		return 0, err
	}
	in.receiver = nil
	r.removeIfSuperseded(g, meta)
	return offset, nil
}

// removeIfSuperseded is called when a received snapshot is complete. It removes that snapshot if this member has a
// newer one of entries that it has applied itself. Otherwise it would keep both until it wrote the next. If the newer
// one's entries are not applied yet, the received one may still be needed.
func (r *Receiver) removeIfSuperseded(g *Group, meta snapshot.Meta) {
	newest, ok, err := r.snapshots.Latest(g.id)
	if err != nil || !ok {
		return
	}
	if newest.Index <= meta.Index || newest.Index > g.replica.Applied() {
		return
	}
	if err := r.snapshots.Prune(g.id, newest.Index); err != nil {
		r.logger.Warn("failed to remove old snapshots", "group", uint64(g.id), "error", err)
	}
	r.release(g, meta.Index)
}

// Progress returns how many bytes of an incomplete snapshot have arrived, or -1 if there is none. Only the caller of
// Step may call it.
func (g *Group) Progress() int64 {
	if g.incoming.receiver == nil {
		return -1
	}
	return g.incoming.receiver.Offset()
}
