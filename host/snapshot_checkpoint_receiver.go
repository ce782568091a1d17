package host

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/host/internal/session"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wire"
)

// answerProbe tells a sender the format of the checkpoints that this member can restore.
func (r *Receiver) answerProbe(g *Group, from raft.NodeID, term raft.Term) {
	reply := raft.InstallSnapshotReply{Term: term, LastIncludedIndex: checkpoint.ProbeIndex}
	if g.files != nil {
		reply.Offset = g.files.CheckpointFormat()
	}
	r.host.transport.Send(from, wire.Packet{Group: g.id, Message: reply})
}

// writeCheckpoint is write for a chunk of a checkpoint.
func (r *Receiver) writeCheckpoint(g *Group, meta snapshot.Meta, c *raft.InstallSnapshot) (uint64, error) {
	id, data, err := checkpoint.ParseChunk(c.Data)
	if err != nil {
		return 0, err
	}
	in, key, size := &g.incoming, checkpoint.Key{Entry: entryOf(meta), ID: id}, c.Size&^checkpoint.SizeFlag
	if in.files == nil || in.files.Key() != key {
		in.drop()
		in.meta, in.began = meta, r.host.now()
		if has, err := r.has(g, meta); has || err != nil {
			return size, err
		}
		if in.files, err = r.receiveCheckpoint(g, meta, key, int64(size)); err != nil {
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
	in.files = nil
	r.forgetOvertaken(g, meta)
	return size, nil
}

// snapshotOf returns this member's snapshot of an entry.
func (r *Receiver) snapshotOf(e checkpoint.Entry) (m snapshot.Meta, ok bool) {
	all := r.host.snapshots.List(e.Group)
	if i := slices.IndexFunc(all, func(m snapshot.Meta) bool { return entryOf(m) == e }); i >= 0 {
		return all[i], true
	}
	return m, false
}

// has reports whether this member has the snapshot already, with the state or the means to restore it.
func (r *Receiver) has(g *Group, meta snapshot.Meta) (bool, error) {
	own, ok := r.snapshotOf(entryOf(meta))
	if !ok || !own.Small || g.Executed() >= meta.Index {
		return ok, nil
	}
	files, err := g.receivedWith(own)
	return files != nil, err
}

// receiveCheckpoint starts or resumes a transfer, in place of any other.
func (r *Receiver) receiveCheckpoint(
	g *Group, meta snapshot.Meta, key checkpoint.Key, size int64,
) (*checkpoint.Receiver, error) {
	if err := r.removeUnfinished(g, key); err != nil {
		return nil, err
	}
	r.host.logger.Info("receiving checkpoint", "group", uint64(g.id), "index", uint64(meta.Index), "bytes", size)
	return r.host.checkpoints().Receive(key, size, g.files, func(h *checkpoint.Header) error {
		if h.Cluster != r.host.Identity().ClusterID || !bytes.Equal(h.Configuration, meta.Configuration) {
			return fmt.Errorf("it belongs to cluster %x, or to another configuration", h.Cluster)
		}
		sessions := bytes.NewReader(h.Sessions)
		table, err := ReadSessionTable(sessions)
		if err == nil {
			_, err = session.Decode(table)
		}
		if err == nil && sessions.Len() > 0 {
			err = fmt.Errorf("%d bytes follow the session table", sessions.Len())
		}
		return err
	})
}

// removeUnfinished removes what other transfers than that of key have left. A checkpoint with a snapshot may still have
// to be restored, unless it is of the same entry: then has would have found it.
func (r *Receiver) removeUnfinished(g *Group, key checkpoint.Key) error {
	return r.host.checkpoints().Remove(g.id, func(k checkpoint.Key) bool {
		_, finished := r.snapshotOf(k.Entry)
		return k != key && (!finished || k.Entry == key.Entry)
	})
}

// writeSmall writes the metadata-only snapshot of a checkpoint. One that this member has of the same entry is as good.
func (r *Receiver) writeSmall(m snapshot.Meta, h *checkpoint.Header) error {
	m.Small = true
	w, err := r.host.snapshots.Create(m)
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
	if err := (place{h.Applied, h.AppliedTerm}).write(w); err != nil {
		return err
	}
	return w.Commit()
}

// release removes the checkpoints up to an entry, complete or not.
func (r *Receiver) release(g *Group, upTo raft.Index) {
	if g.files == nil || g.Err() != nil { // the group may have been joined again, and the files be its successor's
		return
	}
	if in := &g.incoming; in.files != nil && in.meta.Index <= upTo {
		in.drop()
	}
	if err := r.host.checkpoints().Remove(g.id, func(k checkpoint.Key) bool { return k.Index <= upTo }); err != nil {
		r.host.logger.Warn("failed to remove received checkpoint files; will retry after the next snapshot",
			"group", uint64(g.id), "error", err)
	}
}
