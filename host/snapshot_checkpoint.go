package host

import (
	"cmp"
	"errors"
	"io/fs"
	"path"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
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

// checkpoints returns where a data directory has its received checkpoints.
func (c stored) checkpoints() checkpoint.Dir {
	return checkpoint.Dir{FS: c.fsys, Path: path.Join(c.dir, datadir.SnapshotsDir)}
}

func (h *Host) checkpoints() checkpoint.Dir {
	return stored{fsys: h.config.FS, dir: h.config.Dir}.checkpoints()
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
	case g.taken < max(g.kept, w.least) || g.refill.lacks.Load():
	case !alone: // the receiver would be left with a metadata-only snapshot, and could not be downgraded
		w.err = errKeepsSnapshots
	case !w.synced && !g.compaction.busy.Load():
		// Nothing is applied while the checkpoint flushes the state machine, so most of that is done beforehand.
		w.synced = true
		a.host.snapshotter.put(snapshotWork{group: g, checkpoint: w})
		return
	default:
		w.meta = snapshot.Meta{Group: g.id, Index: g.taken, Term: g.termTaken(), Configuration: g.machineAt}
		if w.source, w.err = g.takeCheckpoint(w.meta); w.err == nil {
			g.noteOutgoing(g.taken)
		}
	}
	a.host.sender.inbox.Put(sendWork{group: g, checkpoint: w}, 0, 0)
}

func (g *Group) takeCheckpoint(m snapshot.Meta) (_ *checkpoint.Source, err error) {
	applied := g.place
	if !g.placed {
		if applied.index, applied.term, err = g.durable.Applied(); err != nil {
			return nil, err
		}
	}
	files, err := g.files.Checkpoint()
	if err != nil {
		return nil, err
	}
	source, err := checkpoint.NewSource(checkpoint.Header{
		Format: g.files.CheckpointFormat(), Cluster: g.host.Identity().ClusterID, Entry: entryOf(m),
		Applied: applied.index, AppliedTerm: applied.term, Sender: g.host.config.ID, Epoch: g.host.config.Epoch,
		Configuration: m.Configuration, Sessions: g.sessions.Pin().Encode(),
	}, files)
	if err != nil {
		files.Close()
	}
	return source, err
}

// restoreCheckpoint restores the state machine from the checkpoint that belongs to a metadata-only snapshot.
func (g *Group) restoreCheckpoint(m snapshot.Meta) error {
	files, err := g.host.checkpoints().Open(entryOf(m))
	if files == nil {
		return cmp.Or(err, errorf("%w: its checkpoint lacks a file or a valid header", snapshot.ErrCorrupt))
	}
	// The state gets the applied index that the snapshot records, which the next start expects. If this member
	// wrote the snapshot itself, the sender's may differ by entries that are not commands.
	had, err := readApplied(g.host.snapshots, m)
	if err != nil {
		return err
	}
	g.placed = false
	if err := restoreMachine(g.machine, files, had.index, had.term); err != nil {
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
func (g *Group) needsCheckpoint(m snapshot.Meta, files *checkpoint.Received) (bool, error) {
	if files == nil {
		return false, nil
	}
	had, err := readApplied(g.host.snapshots, m)
	if err != nil || g.place.canResume(had, m) == nil {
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
	if !resumed || !holds(logState(s.host.log.Group(g.id)), m) {
		m.Index--
	}
	if m.Index > 0 {
		s.host.receiver.inbox.Put(receiveWork{group: g, release: m.Index}, 0, 0)
	}
}
