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

// checkpointer is a SoleKeeper that may have such files.
type checkpointer interface {
	// Checkpoints returns nil if it has none.
	Checkpoints() checkpoint.Store
}

func (h *Host) checkpoints() checkpoint.Dir {
	return directory.Stored{Fsys: h.config.FS, Dir: h.config.Dir}.Checkpoints()
}

func entryOf(m snapshot.Meta) checkpoint.Entry {
	return checkpoint.Entry{Group: m.Group, Index: m.Index, Term: m.Term}
}

// checkpointWork is a request for a checkpoint. It goes from the sender to the applier, and back with the result.
type checkpointWork struct {
	least  raft.Index // it must be of this entry or a later one
	synced bool       // the snapshotter has synced the state machine for it

	meta   snapshot.Meta
	source *checkpoint.Source // nil without an error: there can be none yet
	err    error
}

var errKeepsSnapshots = errors.New("the state machine needs full snapshots")

// checkpoint takes a checkpoint of the last applied entry.
func (a *Applier) checkpoint(g *Group, w *checkpointWork) {
	_, alone := g.sole.KeepsAlone()
	switch {
	case g.onApplier.taken < max(g.onApplier.kept, w.least) || g.refill.lacks.Load():
	case !alone: // the receiver would be left with a metadata-only snapshot, and could not be downgraded
		w.err = errKeepsSnapshots
	case !w.synced && !g.onApplier.compaction.busy.Load():
		// Nothing is applied while the checkpoint flushes the state machine, so most of that is done beforehand.
		w.synced = true
		a.host.snapshotter.put(snapshotWork{group: g, checkpoint: w})
		return
	default:
		at := &g.onApplier
		w.meta = snapshot.Meta{Group: g.id, Index: at.taken, Term: at.termTaken(), Configuration: at.machineAt}
		if w.source, w.err = g.onApplier.takeCheckpoint(w.meta); w.err == nil {
			g.onApplier.noteOutgoing(g.onApplier.taken)
		}
	}
	a.host.sender.inbox.Put(sendWork{group: g, checkpoint: w}, 0, 0)
}

func (g *applierSide) takeCheckpoint(m snapshot.Meta) (_ *checkpoint.Source, err error) {
	applied := g.place
	if !g.placed {
		if applied.Index, applied.Term, err = g.durable.Applied(); err != nil {
			return nil, err
		}
	}
	files, err := g.files.Checkpoint()
	if err != nil {
		return nil, err
	}
	source, err := checkpoint.NewSource(checkpoint.Header{
		Format: g.files.CheckpointFormat(), Cluster: g.host.Identity().ClusterID, Entry: entryOf(m),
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
		return cmp.Or(err, errorf("%w: its checkpoint lacks a file or a valid header", snapshot.ErrCorrupt))
	}
	// The state gets the applied index that the snapshot records, which the next start expects. If this member
	// wrote the snapshot itself, the sender's may differ by entries that are not commands.
	had, err := directory.ReadApplied(g.host.snapshots, m)
	if err != nil {
		return err
	}
	g.placed = false
	if err := restoreMachine(g.machine, files, had.Index, had.Term); err != nil {
		return err
	}
	g.place, g.placed = had, true
	return nil
}

// receivedWith returns the checkpoint that belongs to a snapshot, or nil if there is none.
func (g *Group) receivedWith(m snapshot.Meta) (*checkpoint.Received, error) {
	if !m.Small || g.files == nil {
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
	had, err := directory.ReadApplied(g.host.snapshots, m)
	if err != nil || g.place.CanResume(had, m) == nil {
		return false, err
	}
	for i := range files.Files {
		if err := g.interrupted(); err != nil {
			return false, err
		}
		if err := files.Verify(g.files, i); err != nil {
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
// synced at m or later. resumed says that it has continued from m, and not written it.
func (s *Snapshotter) releaseCheckpoints(g *Group, m snapshot.Meta, resumed bool) {
	if g.files == nil {
		return
	}
	// Until the log is reset to m, only the checkpoint tells a start that m was received, and the log was not lost.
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
	if err := (directory.Position{Index: h.Applied, Term: h.AppliedTerm}).Write(w); err != nil {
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

// probe is what the sender knows about a member that is waiting for an outgoing snapshot. It is forgotten when a stream
// ends, because the member may have been restarted with another binary or store.
type probe struct {
	group  *Group
	peer   raft.NodeID
	least  raft.Index    // see begin
	wanted time.Duration // when begin was last called
	resend time.Duration // from then on it is sent again

	answered, accepts bool
}

func (s *Sender) probeOf(g *Group, peer raft.NodeID) *probe {
	if i := slices.IndexFunc(s.probes, func(p *probe) bool { return p.group == g && p.peer == peer }); i >= 0 {
		return s.probes[i]
	}
	return nil
}

// acceptsCheckpoint reports whether a member can restore this member's checkpoints. It fails with errNoOffer until the
// member has responded.
func (s *Sender) acceptsCheckpoint(st *stream, least raft.Index, now time.Duration) (bool, error) {
	g := st.group
	if g.files == nil {
		return false, nil
	}
	p := s.probeOf(g, st.peer)
	if p == nil {
		p = &probe{group: g, peer: st.peer}
		s.probes = append(s.probes, p)
	}
	if p.least, p.wanted = least, now; p.answered {
		return p.accepts, nil
	}
	if now >= p.resend && s.host.Err() == nil && g.Err() == nil {
		p.resend = now + streamRetry
		s.host.transport.Send(st.peer, wire.Packet{Group: g.id, Message: raft.InstallSnapshot{
			Term: st.term, LeaderID: st.leader, LastIncludedIndex: checkpoint.ProbeIndex, LastIncludedTerm: st.term,
		}})
	}
	return false, errNoOffer
}

// probed handles the response to a probe.
func (s *Sender) probed(g *Group, peer raft.NodeID, format uint64, now time.Duration) {
	if p := s.probeOf(g, peer); p != nil && !p.answered {
		p.answered, p.accepts = true, format == g.files.CheckpointFormat()
		s.resume(p, now)
	}
}

// resume goes on with the transfer that a probe has waited for, unless the member has caught up meanwhile: a delayed
// rejection would cost a copy of the whole store. A member that has the log and lacks the state asks again.
func (s *Sender) resume(p *probe, now time.Duration) {
	caughtUp := func(o raft.PeerStatus) bool { return o.ID == p.peer && o.MatchIndex >= p.least }
	if !slices.ContainsFunc(p.group.Status().Peers, caughtUp) {
		s.begin(p.group, p.peer, p.least, now)
	}
}

// requestCheckpoint asks the applier for a checkpoint, unless a request is in flight.
func (s *Sender) requestCheckpoint(g *Group, least raft.Index) {
	if !g.checkpointing {
		g.checkpointing = true
		s.host.applier.put(applyWork{group: g, checkpoint: &checkpointWork{least: least}})
	}
}

// checkpointed handles the result of requestCheckpoint. After an error the waiting members get a full snapshot.
func (s *Sender) checkpointed(g *Group, w *checkpointWork, now time.Duration) {
	g.checkpointing = false
	switch {
	case w.source != nil:
		s.offers = append(s.offers, &outgoing{group: g, meta: w.meta, source: w.source, wanted: now})
	case w.err == nil:
		return
	case !errors.Is(w.err, errKeepsSnapshots):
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

// answeredCheckpoint is answered for the stream of a checkpoint.
func (s *Sender) answeredCheckpoint(st *stream, offset uint64, now time.Duration) {
	switch {
	case offset > st.there:
		st.there, st.sent, st.moved = offset, max(st.sent, offset), now
	case offset < st.there:
		// The member was restarted, or has rejected a file. Without the pause it would reject it again at full speed.
		s.verifyInFlight(st)
		st.there, st.sent, st.paused = offset, offset, now+streamRetry
	case offset >= st.resent:
		// A chunk was lost. Retransmissions cause duplicate responses too, so those are ignored as in TCP's NewReno.
		// Otherwise each would cause the next, and waste half of the bandwidth from then on.
		st.retransmit()
	}
}

// verifyInFlight verifies the files that a member may have rejected. If one is corrupt, the checkpoint is removed.
func (s *Sender) verifyInFlight(st *stream) {
	if err := st.offer.source.VerifyRange(int64(st.there), int64(st.sent)); err != nil {
		s.host.logger.Error("failed to verify outgoing checkpoint", "group", uint64(st.group.id), "error", err)
		s.removeOutgoing(st.offer)
	}
}

// checkCheckpoints closes the checkpoints that their state machines cannot keep any longer.
func (s *Sender) checkCheckpoints(now time.Duration) {
	for _, o := range slices.Clone(s.offers) {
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
