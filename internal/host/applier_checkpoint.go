package host

import (
	"cmp"
	"errors"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/sender"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// A state machine with Features.Checkpoints sends immutable files, a checkpoint, instead of a full snapshot (ADR 22).
//
// The receiver stores them beside its snapshots, and then writes an ordinary metadata-only snapshot of the same entry.
// Together they stand in for a full snapshot, also after a crash. The files are removed once the state machine and the
// log have both reached the snapshot durably. From then on the member is like one that wrote the snapshot itself.

// checkpointWork is a request for a checkpoint. It goes from the sender to the applier, perhaps via the snapshotter.
type checkpointWork struct {
	minIndex raft.Index // the lowest acceptable index
	synced   bool       // the snapshotter has synced the state machine for it
}

// checkpoint takes a checkpoint of the last applied entry.
func (g *applierGroup) checkpoint(w *checkpointWork) {
	var result sender.Checkpoint
	_, metadataOnly := g.features.KeepsAlone()
	switch {
	case g.processed < max(g.resumeIndex, w.minIndex) || g.shared.recovery.stateLost.Load():
	case !metadataOnly: // the receiver would be left with a metadata-only snapshot, and could not be downgraded
		result.Err = sender.ErrNeedsFullSnapshots
	case !w.synced && !g.shared.snapshots.busy.Load():
		// Nothing is applied while the checkpoint flushes the state machine, so most of that is done beforehand.
		w.synced = true
		g.host.snapshotter.put(snapshotWork{group: g.shared, checkpoint: w})
		return
	default:
		result.Meta = snapshot.Meta{Group: g.id, Index: g.processed, Term: g.lastTerm(), Configuration: g.appliedConfig}
		result.Source, result.Err = g.takeCheckpoint(result.Meta)
		if result.Err == nil {
			g.noteOutgoing(g.processed)
		}
	}
	g.host.sender.AddCheckpoint(g.shared.sending, result)
}

// takeCheckpoint has the state machine checkpoint its files, and adds the header that a receiver needs to use them as
// the snapshot m.
func (g *applierGroup) takeCheckpoint(m snapshot.Meta) (_ *checkpoint.Source, err error) {
	applied := g.position
	if !g.hasPosition {
		applied.Index, applied.Term, err = g.features.Durable.Applied()
		if err != nil {
			return nil, err
		}
	}
	files, err := g.features.Checkpoints.Checkpoint()
	if err != nil {
		return nil, err
	}
	source, err := checkpoint.NewSource(checkpoint.Header{
		Format: g.features.Checkpoints.CheckpointFormat(), Cluster: g.host.Identity().ClusterID,
		Entry:   directory.EntryOf(m),
		Applied: applied.Index, AppliedTerm: applied.Term, Sender: g.host.config.ID, Epoch: g.host.config.Epoch,
		Configuration: m.Configuration, Sessions: g.sessions.Pin().Encode(),
	}, files)
	if err != nil {
		files.Close()
	}
	return source, err
}

// restoreCheckpoint restores the state machine from the checkpoint that belongs to a metadata-only snapshot.
func (g *applierGroup) restoreCheckpoint(m snapshot.Meta) error {
	files, err := g.host.checkpoints().Open(directory.EntryOf(m))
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
	if err := g.restoreAt(files, applied.Index, applied.Term); err != nil {
		return err
	}
	g.position, g.hasPosition = applied, true
	return nil
}

// receivedWith returns the checkpoint that belongs to a snapshot, or nil if there is none.
func (g *applierGroup) receivedWith(m snapshot.Meta) (*checkpoint.Received, error) {
	if !m.Small || g.features.Checkpoints == nil {
		return nil, nil
	}
	return g.host.checkpoints().Open(directory.EntryOf(m))
}

// needsCheckpoint reports whether a crash came before the state machine had restored the checkpoint of m. If so, it
// verifies the files.
func (g *applierGroup) needsCheckpoint(m snapshot.Meta, files *checkpoint.Received) (bool, error) {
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
		if err := files.Verify(g.features.Checkpoints, i); err != nil {
			var io *fs.PathError
			if errors.As(err, &io) {
				return false, err
			}
			g.host.repairs.ReportCorruption(err) // the state machine then waits for another one: see chooseSnapshot
			isThis := func(k checkpoint.Key) bool { return k.Entry == directory.EntryOf(m) }
			return false, g.host.checkpoints().Remove(g.id, isThis)
		}
	}
	return true, nil
}
