package repair

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// Group describes a group that is being joined.
type Group struct {
	ID           raft.GroupID
	Initial      raft.Configuration // its initial members
	MetadataOnly bool               // its state machine can start from a metadata-only snapshot
	Interrupted  func() error       // returns an error once the Join must stop
}

// RepairSnapshots handles a group's corrupt and missing snapshots before it is recovered. An older snapshot suffices if
// the log reaches back to it. Otherwise the log cannot be applied, and the member starts over without it.
func (d *Dir) RepairSnapshots(g Group) error {
	if d.isRemoved(g.ID) {
		return nil
	}
	summary := d.log.Summary(g.ID)
	log := directory.LogState(summary.Recovered)
	usable, err := d.verifySnapshots(g, log.First-1)
	if err != nil {
		return err
	}
	corrupt, cause := d.snapshots.Corrupt(g.ID)
	newest, ok, err := d.snapshots.Latest(g.ID)
	intact := cause == nil && usable
	if intact || errors.Is(err, snapshot.ErrUnsupported) {
		return nil
	}
	cause = cmp.Or(cause, directory.CheckGap(d.config.Dir, log, newest, ok))
	// A snapshot that was received counts as acknowledged before the log is reset to it.
	received := err != nil && !directory.Holds(log, corrupt[len(corrupt)-1])
	if !usable {
		usable, err = d.restoreFromMirror(g, log)
		if err != nil {
			return err
		}
		corrupt, _ = d.snapshots.Corrupt(g.ID) // the copy may have replaced one
	}
	tombstone := d.tombstoneFrom(summary)
	members := tombstone.Members
	if len(members.Members) == 0 {
		members = g.Initial
	}
	//mutant:false 2 received-snapshot-forgotten
	loses := !usable || received
	if loses && d.isAlone(members) {
		return errLastCopy(cause)
	}
	d.ReportCorruption(cause)
	//mutant:later log-set-aside-before-the-tombstone
	if loses {
		if err := d.markRepairing(g.ID, tombstone); err != nil {
			return err
		}
	}
	if !usable {
		return d.setLogAside(summary.Recovered)
	}
	return d.RemoveCorrupt(corrupt)
}

// verifySnapshots reads the snapshots at or after base, the index before the log's first entry. It reports whether one
// is intact, or none is needed. Finding corruption during the restore would leave the state machine half restored.
func (d *Dir) verifySnapshots(g Group, base raft.Index) (usable bool, _ error) {
	for _, m := range slices.Backward(d.snapshots.List(g.ID)) {
		if m.Index < base {
			break
		}
		switch err := directory.VerifySnapshot(d.snapshots, m, g.Interrupted); {
		case errors.Is(err, snapshot.ErrCorrupt):
		case err != nil || !m.Small: // chooseSnapshot goes back no further than to a full one
			return true, err
		default:
			usable = true
		}
	}
	return usable || base == 0, nil
}

// RemoveCorrupt durably removes corrupt snapshots that the group can do without.
func (d *Dir) RemoveCorrupt(corrupt []snapshot.Meta) (err error) {
	for _, m := range corrupt {
		err = errors.Join(err, d.snapshots.Remove(m))
	}
	return errors.Join(err, d.config.FS.SyncDir(fspath.Join(d.config.Dir, datadir.SnapshotsDir)))
}

// asideDir holds the log of a group that has lost its snapshot, until the group is repaired. Its last entries may be
// the only copies.
func (d *Dir) asideDir(id raft.GroupID) string {
	return fspath.Join(d.config.Dir, datadir.EvidenceDir, "group-"+directory.RemovedName(id))
}

// setLogAside moves a group's log and snapshots to asideDir. Its tombstone must already be durable.
func (d *Dir) setLogAside(log wal.Recovered) error {
	fsys, dir := d.config.FS, d.asideDir(log.Group)
	if err := errors.Join(d.startRepair(), d.removeAsideLog(dir)); err != nil {
		return err
	}
	aside, err := wal.Open(fsys, dir, d.oldWALOptions(dir))
	if err == nil {
		err = errors.Join(directory.CopyLogs(aside, d.log, []wal.Recovered{log}), aside.Close())
	}
	// Move the snapshots first: a start would mistake an outdated snapshot without a log for the whole state.
	if err == nil {
		err = d.setSnapshotsAside(log.Group)
	}
	if err == nil {
		err = errors.Join(d.deleteSnapshots(log.Group), fsys.SyncDir(fspath.Join(d.config.Dir, datadir.SnapshotsDir)))
	}
	//mutant:earlier 2 log-removed-before-its-snapshots
	if err == nil {
		err = d.log.Remove(log.Group)
	}
	if err != nil {
		return errorf("balsa: move the log of group %d to %s: %w", datadir.PublicID(log.Group), dir, err)
	}
	return nil
}

// removeAsideLog removes what an interrupted setLogAside has copied, but not the snapshots that it has moved.
func (d *Dir) removeAsideLog(dir string) error {
	names, err := datadir.List(d.config.FS, dir)
	for _, name := range names {
		if !strings.HasPrefix(name, "snap-") && !datadir.IsForeign(dir, name) {
			err = errors.Join(err, d.config.FS.Remove(fspath.Join(dir, name)))
		}
	}
	return err
}

func (d *Dir) setSnapshotsAside(id raft.GroupID) error {
	dir := fspath.Join(d.config.Dir, datadir.SnapshotsDir)
	names, err := datadir.List(d.config.FS, dir)
	for _, name := range names {
		if err == nil && strings.HasPrefix(name, "snap-"+directory.RemovedName(id)) && path.Ext(name) == "" {
			err = datadir.Move(d.config.FS, fspath.Join(dir, name), fspath.Join(d.asideDir(id), name))
		}
	}
	return err
}

// dropAside removes asideDir, but keeps its newest snapshot as evidence.
func (d *Dir) dropAside(id raft.GroupID) {
	dir := d.asideDir(id)
	names, _ := datadir.List(d.config.FS, dir)
	for _, name := range names {
		if strings.HasPrefix(name, "snap-") && !datadir.IsForeign(dir, name) {
			d.config.FS.Rename(fspath.Join(dir, name), d.SnapshotEvidence()) // if that fails, it is removed
		}
	}
	d.removeEvidence(dir)
}

// SnapshotEvidence returns the path at which the last corrupt snapshot is kept.
func (d *Dir) SnapshotEvidence() string {
	return fspath.Join(d.config.Dir, datadir.EvidenceDir, "snapshot")
}
