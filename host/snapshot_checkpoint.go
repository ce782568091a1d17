package host

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/host/internal/session"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wire"
)

// A SoleKeeper whose state is in immutable files sends those files, a checkpoint, instead of a full snapshot (ADR 22).
//
// The receiver stores them beside its snapshots, and then writes an ordinary metadata-only snapshot of the same entry.
// Together they stand in for a full snapshot, also after a crash. The files are removed once the state machine and the
// log have both reached the snapshot durably. From then on the member is like one that wrote the snapshot itself.

func (h *Host) checkpoints() checkpoint.Dir {
	return directory.Stored{Fsys: h.config.FS, Dir: h.config.Dir}.Checkpoints()
}

func entryOf(m snapshot.Meta) checkpoint.Entry {
	return checkpoint.Entry{Group: m.Group, Index: m.Index, Term: m.Term}
}

// checkpointWork is a request for a checkpoint. It goes from the sender to the applier, and back with the result.
type checkpointWork struct {
	minIndex raft.Index // the lowest acceptable index
	synced   bool       // the snapshotter has synced the state machine for it

	meta   snapshot.Meta
	source *checkpoint.Source // nil without an error: no checkpoint is possible yet
	err    error
}

var errNeedsFullSnapshots = errors.New("the state machine needs full snapshots")

// checkpoint takes a checkpoint of the last applied entry.
func (a *Applier) checkpoint(g *Group, w *checkpointWork) {
	_, metadataOnly := g.sole.KeepsAlone()
	switch {
	case g.onApplier.processed < max(g.onApplier.resumeIndex, w.minIndex) || g.recovery.stateLost.Load():
	case !metadataOnly: // the receiver would be left with a metadata-only snapshot, and could not be downgraded
		w.err = errNeedsFullSnapshots
	case !w.synced && !g.onApplier.compaction.busy.Load():
		// Nothing is applied while the checkpoint flushes the state machine, so most of that is done beforehand.
		w.synced = true
		a.host.snapshotter.put(snapshotWork{group: g, checkpoint: w})
		return
	default:
		at := &g.onApplier
		w.meta = snapshot.Meta{Group: g.id, Index: at.processed, Term: at.lastTerm(), Configuration: at.appliedConfig}
		if w.source, w.err = g.onApplier.takeCheckpoint(w.meta); w.err == nil {
			g.onApplier.noteOutgoing(g.onApplier.processed)
		}
	}
	a.host.sender.inbox.Put(sendWork{group: g, checkpoint: w}, 0, 0)
}

func (g *applierSide) takeCheckpoint(m snapshot.Meta) (_ *checkpoint.Source, err error) {
	applied := g.position
	if !g.hasPosition {
		if applied.Index, applied.Term, err = g.durable.Applied(); err != nil {
			return nil, err
		}
	}
	files, err := g.checkpoints.Checkpoint()
	if err != nil {
		return nil, err
	}
	source, err := checkpoint.NewSource(checkpoint.Header{
		Format: g.checkpoints.CheckpointFormat(), Cluster: g.host.Identity().ClusterID, Entry: entryOf(m),
		Applied: applied.Index, AppliedTerm: applied.Term, Sender: g.host.config.ID, Epoch: g.host.config.Epoch,
		Configuration: m.Configuration, Sessions: g.sessions.Pin().Encode(),
	}, files)
	if err != nil {
		files.Close()
	}
	return source, err
}

// restoreCheckpoint restores the state machine from the checkpoint that belongs to a metadata-only snapshot.
func (g *applierSide) restoreCheckpoint(m snapshot.Meta) error {
	files, err := g.host.checkpoints().Open(entryOf(m))
	if files == nil {
		return cmp.Or(err, errorf("%w: its checkpoint is missing a file or a valid header", snapshot.ErrCorrupt))
	}
	// The state gets the applied index that the snapshot records, which the next start expects. If this member
	// wrote the snapshot itself, the sender's may differ by entries that are not commands.
	applied, err := directory.ReadApplied(g.host.snapshots, m)
	if err != nil {
		return err
	}
	g.hasPosition = false
	if err := restoreMachine(g.machine, files, applied.Index, applied.Term); err != nil {
		return err
	}
	g.position, g.hasPosition = applied, true
	return nil
}

// receivedWith returns the checkpoint that belongs to a snapshot, or nil if there is none.
func (g *Group) receivedWith(m snapshot.Meta) (*checkpoint.Received, error) {
	if !m.Small || g.checkpoints == nil {
		return nil, nil
	}
	return g.host.checkpoints().Open(entryOf(m))
}

// needsCheckpoint reports whether a crash came before the state machine had restored the checkpoint of m. If so, it
// verifies the files.
func (g *applierSide) needsCheckpoint(m snapshot.Meta, files *checkpoint.Received) (bool, error) {
	if files == nil {
		return false, nil
	}
	required, err := directory.ReadApplied(g.host.snapshots, m)
	if err != nil || g.position.CanResume(required, m) == nil {
		return false, err
	}
	for i := range files.Files {
		if err := g.interrupted(); err != nil {
			return false, err
		}
		if err := files.Verify(g.checkpoints, i); err != nil {
			var io *fs.PathError
			if errors.As(err, &io) {
				return false, err
			}
			g.host.reportCorruption(err) // the state machine then waits for another one: see chooseSnapshot
			isThis := func(k checkpoint.Key) bool { return k.Entry == entryOf(m) }
			return false, g.host.checkpoints().Remove(g.id, isThis)
		}
	}
	return true, nil
}

// releaseCheckpoints has the receiver remove the checkpoints that the snapshot m makes obsolete. The state machine was
// synced at m or later. resumed is true if it was restored from m, and false if it wrote m.
func (s *Snapshotter) releaseCheckpoints(g *Group, m snapshot.Meta, resumed bool) {
	if g.checkpoints == nil {
		return
	}
	// Until the log is reset to m, only the checkpoint shows a start that m was received, and that the log was not
	// lost.
	//mutant:false 2 checkpoint-released-before-log-reset
	if !resumed || !directory.Holds(directory.LogState(s.host.log.Group(g.id)), m) {
		m.Index--
	}
	if m.Index > 0 {
		s.host.receiver.inbox.Put(receiveWork{group: g, release: m.Index}, 0, 0)
	}
}

// respondToProbe reports to a sender the format of the checkpoints that this member can restore.
func (r *Receiver) respondToProbe(g *Group, from raft.NodeID, term raft.Term) {
	reply := raft.InstallSnapshotReply{Term: term, LastIncludedIndex: checkpoint.ProbeIndex}
	if g.checkpoints != nil {
		reply.Offset = g.checkpoints.CheckpointFormat()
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
		in.meta, in.started = meta, r.host.now()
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
	r.removeIfSuperseded(g, meta)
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

// receiveCheckpoint starts or resumes a transfer, and replaces any other.
func (r *Receiver) receiveCheckpoint(
	g *Group, meta snapshot.Meta, key checkpoint.Key, size int64,
) (*checkpoint.Receiver, error) {
	if err := r.removeUnfinished(g, key); err != nil {
		return nil, err
	}
	r.host.logger.Info("receiving checkpoint", "group", uint64(g.id), "index", uint64(meta.Index), "bytes", size)
	return r.host.checkpoints().Receive(key, size, g.checkpoints, func(h *checkpoint.Header) error {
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

// removeUnfinished removes the leftovers of all transfers but that of key. A checkpoint with a snapshot may still have
// to be restored, unless it is of the same entry: in that case Receiver.has would have found it.
func (r *Receiver) removeUnfinished(g *Group, key checkpoint.Key) error {
	return r.host.checkpoints().Remove(g.id, func(k checkpoint.Key) bool {
		_, finished := r.snapshotOf(k.Entry)
		return k != key && (!finished || k.Entry == key.Entry)
	})
}

// writeSmall writes the metadata-only snapshot of a checkpoint. An existing snapshot of the same entry serves as well.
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
	if err := (directory.Position{Index: h.Applied, Term: h.AppliedTerm}).Write(w); err != nil {
		return err
	}
	return w.Commit()
}

// release removes the checkpoints up to an entry, complete or not.
func (r *Receiver) release(g *Group, upTo raft.Index) {
	if g.checkpoints == nil || g.Err() != nil { // after a rejoin the files may be the new member's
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

// probe asks a member that waits for an outgoing snapshot whether it accepts checkpoints. It is dropped when a stream
// ends, because the member may have been restarted with another binary or store.
type probe struct {
	group       *Group
	peer        raft.NodeID
	minIndex    raft.Index    // see startStream
	requestedAt time.Duration // when startStream was last called
	resend      time.Duration // when to resend the probe

	responded, accepts bool
}

func (s *Sender) probeOf(g *Group, peer raft.NodeID) *probe {
	if i := slices.IndexFunc(s.probes, func(p *probe) bool { return p.group == g && p.peer == peer }); i >= 0 {
		return s.probes[i]
	}
	return nil
}

// acceptsCheckpoint reports whether a member can restore this member's checkpoints. It fails with errNoOutgoing until
// the member has responded.
func (s *Sender) acceptsCheckpoint(st *stream, minIndex raft.Index, now time.Duration) (bool, error) {
	g := st.group
	if g.checkpoints == nil {
		return false, nil
	}
	p := s.probeOf(g, st.peer)
	if p == nil {
		p = &probe{group: g, peer: st.peer}
		s.probes = append(s.probes, p)
	}
	if p.minIndex, p.requestedAt = minIndex, now; p.responded {
		return p.accepts, nil
	}
	if now >= p.resend && s.host.Err() == nil && g.Err() == nil {
		p.resend = now + streamRetry
		s.host.transport.Send(st.peer, wire.Packet{Group: g.id, Message: raft.InstallSnapshot{
			Term: st.term, LeaderID: st.leader, LastIncludedIndex: checkpoint.ProbeIndex, LastIncludedTerm: st.term,
		}})
	}
	return false, errNoOutgoing
}

// handleProbeReply handles the response to a probe.
func (s *Sender) handleProbeReply(g *Group, peer raft.NodeID, format uint64, now time.Duration) {
	if p := s.probeOf(g, peer); p != nil && !p.responded {
		p.responded, p.accepts = true, format == g.checkpoints.CheckpointFormat()
		s.resume(p, now)
	}
}

// resume continues the transfer that waited for a probe, unless the member has caught up meanwhile: a delayed rejection
// would cost a copy of the whole store. A member that has the log but has lost its state asks again.
func (s *Sender) resume(p *probe, now time.Duration) {
	caughtUp := func(o raft.PeerStatus) bool { return o.ID == p.peer && o.MatchIndex >= p.minIndex }
	if !slices.ContainsFunc(p.group.Status().Peers, caughtUp) {
		s.startStream(p.group, p.peer, p.minIndex, now)
	}
}

// requestCheckpoint asks the applier for a checkpoint, unless a request is in flight.
func (s *Sender) requestCheckpoint(g *Group, minIndex raft.Index) {
	if !g.checkpointing {
		g.checkpointing = true
		s.host.applier.put(applyWork{group: g, checkpoint: &checkpointWork{minIndex: minIndex}})
	}
}

// handleCheckpoint handles the result of requestCheckpoint. After an error the waiting members get a full snapshot.
func (s *Sender) handleCheckpoint(g *Group, w *checkpointWork, now time.Duration) {
	g.checkpointing = false
	switch {
	case w.source != nil:
		s.prepared = append(s.prepared, &outgoing{group: g, meta: w.meta, source: w.source, lastUsed: now})
	case w.err == nil:
		return
	case !errors.Is(w.err, errNeedsFullSnapshots):
		s.host.logger.Warn("failed to take checkpoint; sending a full snapshot instead",
			"group", uint64(g.id), "error", w.err)
	}
	for _, p := range slices.Clone(s.probes) {
		if p.group == g && p.accepts {
			p.accepts = w.err == nil
			s.resume(p, now)
		}
	}
}

// checkpointFile is the streamFile of a checkpoint. The checkpoint outlives the stream.
type checkpointFile struct {
	*checkpoint.Source
	meta snapshot.Meta
}

func (f checkpointFile) Meta() snapshot.Meta { return f.meta }
func (f checkpointFile) Close() error        { return nil }

// handleCheckpointReply is handleReply for the stream of a checkpoint.
func (s *Sender) handleCheckpointReply(st *stream, offset uint64, now time.Duration) {
	switch {
	case offset > st.acked:
		st.acked, st.sent, st.ackedAt = offset, max(st.sent, offset), now
	case offset < st.acked:
		// The member was restarted, or has rejected a file. Without the pause it would reject it again at full speed.
		s.verifyInFlight(st)
		st.acked, st.sent, st.paused = offset, offset, now+streamRetry
	case offset >= st.resent:
		// A chunk was lost. Retransmissions cause duplicate responses too, so those are ignored as in TCP's NewReno.
		// Otherwise each would cause the next, and waste half of the bandwidth from then on.
		st.retransmit()
	}
}

// verifyInFlight verifies the files that a member may have rejected. If one is corrupt, the checkpoint is removed.
func (s *Sender) verifyInFlight(st *stream) {
	if err := st.outgoing.source.VerifyRange(int64(st.acked), int64(st.sent)); err != nil {
		s.host.logger.Error("failed to verify outgoing checkpoint", "group", uint64(st.group.id), "error", err)
		s.removeOutgoing(st.outgoing)
	}
}

// checkCheckpoints closes the checkpoints that their state machines cannot keep any longer.
func (s *Sender) checkCheckpoints(now time.Duration) {
	for _, o := range slices.Clone(s.prepared) {
		if o.source == nil || now-o.checked < paceInterval {
			continue
		}
		o.checked = now
		if err := o.source.Err(); err != nil {
			s.host.logger.Warn("discarded outgoing checkpoint", "group", uint64(o.group.id), "error", err)
			s.removeOutgoing(o)
		}
	}
}
