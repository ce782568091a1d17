package receiver

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// respondToProbe reports to a sender the format of the checkpoints that this member can restore.
func (r *Receiver) respondToProbe(g *Group, from raft.NodeID, probe *raft.InstallSnapshot) {
	reply := raft.InstallSnapshotReply{Term: probe.Term, LastIncludedIndex: checkpoint.ProbeIndex}
	if g.checkpoints != nil {
		reply.Offset = g.checkpoints.CheckpointFormat()
		if string(probe.Configuration) == checkpoint.CompressionOffer && g.checkpoints.Compressor() != nil {
			reply.Offset |= checkpoint.CompressedFlag
		}
	}
	r.host.Send(from, wire.Packet{Group: g.id, Message: reply})
}

// writeCheckpoint is write for a chunk of a checkpoint.
func (r *Receiver) writeCheckpoint(g *Group, meta snapshot.Meta, c *raft.InstallSnapshot) (uint64, error) {
	id, data, err := g.parseChunk(c)
	if err != nil {
		return 0, err
	}
	in, key := &g.incoming, checkpoint.Key{Entry: directory.EntryOf(meta), ID: id}
	size := c.Size &^ (checkpoint.SizeFlag | checkpoint.CompressedFlag)
	if in.files == nil || in.files.Key() != key {
		in.drop()
		in.meta, in.started = meta, r.host.Now()
		if has, err := r.has(g, meta); has || err != nil {
			return size, err
		}
		in.files, err = r.receiveCheckpoint(g, meta, key, int64(size))
		if err != nil {
			return 0, err
		}
	}
	if err := in.files.Write(int64(c.Offset), data); err != nil {
		return 0, err
	}
	header := in.files.Complete()
	if header == nil {
		return uint64(in.files.Offset()), nil
	}
	if err := r.writeSmall(in.meta, header); err != nil {
		return 0, err
	}
	in.files, in.buffer = nil, nil
	r.removeIfSuperseded(g, meta)
	return size, nil
}

// parseChunk returns data that is valid until the next call.
func (g *Group) parseChunk(c *raft.InstallSnapshot) (id uint64, data []byte, err error) {
	if c.Size&checkpoint.CompressedFlag == 0 {
		return checkpoint.ParseChunk(c.Data)
	}
	in := &g.incoming
	if in.buffer, err = checkpoint.Decompress(g.checkpoints, in.buffer, c.Data); err != nil {
		return 0, nil, err
	}
	return checkpoint.ParseChunk(in.buffer)
}

// snapshotOf returns this member's snapshot of an entry.
func (r *Receiver) snapshotOf(e checkpoint.Entry) (m snapshot.Meta, ok bool) {
	all := r.snapshots.List(e.Group)
	if i := slices.IndexFunc(all, func(m snapshot.Meta) bool { return directory.EntryOf(m) == e }); i >= 0 {
		return all[i], true
	}
	return m, false
}

// has reports whether this member has the snapshot already, with the state or the means to restore it.
func (r *Receiver) has(g *Group, meta snapshot.Meta) (bool, error) {
	own, ok := r.snapshotOf(directory.EntryOf(meta))
	if !ok || !own.Small || g.replica.Applied() >= meta.Index {
		return ok, nil
	}
	files, err := r.checkpoints.Open(directory.EntryOf(own))
	return files != nil, err
}

// receiveCheckpoint starts or resumes a transfer, and replaces any other.
func (r *Receiver) receiveCheckpoint(
	g *Group, meta snapshot.Meta, key checkpoint.Key, size int64,
) (*checkpoint.Receiver, error) {
	if err := r.removeUnfinished(g, key); err != nil {
		return nil, err
	}
	r.logger.Info("receiving checkpoint", "group", uint64(g.id), "index", uint64(meta.Index), "bytes", size)
	return r.checkpoints.Receive(key, size, g.checkpoints, func(h *checkpoint.Header) error {
		if h.Cluster != r.host.Identity().ClusterID || !bytes.Equal(h.Configuration, meta.Configuration) {
			return fmt.Errorf("it belongs to cluster %x, or to another configuration", h.Cluster)
		}
		sessions := bytes.NewReader(h.Sessions)
		table, err := session.Read(sessions)
		if err == nil {
			_, err = session.Decode(table)
		}
		if err == nil && sessions.Len() > 0 {
			err = fmt.Errorf("%d bytes follow the session table", sessions.Len())
		}
		return err
	})
}

// removeUnfinished removes the leftovers of all transfers but that of key. A checkpoint with a snapshot may still have
// to be restored, unless it is of the same entry: in that case Receiver.has would have found it.
func (r *Receiver) removeUnfinished(g *Group, key checkpoint.Key) error {
	return r.checkpoints.Remove(g.id, func(k checkpoint.Key) bool {
		_, finished := r.snapshotOf(k.Entry)
		return k != key && (!finished || k.Entry == key.Entry)
	})
}

// writeSmall writes the metadata-only snapshot of a checkpoint. An existing snapshot of the same entry serves as well.
func (r *Receiver) writeSmall(m snapshot.Meta, h *checkpoint.Header) error {
	m.Small = true
	w, err := r.snapshots.Create(m)
	if errors.Is(err, snapshot.ErrExists) {
		return nil
	}
	if err != nil {
		return err
	}
	defer w.Abort()
	if _, err := w.Write(h.Sessions); err != nil {
		return err
	}
	//mutant:replace h.Applied m.Index checkpoint-applied-at-the-snapshot
	if err := (directory.Position{Index: h.Applied, Term: h.AppliedTerm}).Write(w); err != nil {
		return err
	}
	return w.Commit()
}

// release removes the checkpoints up to an entry, complete or not.
func (r *Receiver) release(g *Group, upTo raft.Index) {
	if g.checkpoints == nil || g.replica.Err() != nil { // after a rejoin the files may be the new member's
		return
	}
	if in := &g.incoming; in.files != nil && in.meta.Index <= upTo {
		in.drop()
	}
	if err := r.checkpoints.Remove(g.id, func(k checkpoint.Key) bool { return k.Index <= upTo }); err != nil {
		r.logger.Warn("failed to remove received checkpoint files; will retry after the next snapshot",
			"group", uint64(g.id), "error", err)
	}
}
