package repair

import (
	"errors"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// A group that is removed from a host loses its log there. The host keeps a tombstone in the directory "removed", which
// is durable before anything is deleted. So a crash leaves either the whole group, or the tombstone, and then the next
// start deletes the rest.
//
// When the group is joined again, the tombstone is renamed. From then on the group's log and snapshots are the new
// member's, and no start deletes them. The tombstone stays until they have made it obsolete.

// Remove deletes a group that is not running, and leaves its tombstone.
func (d *Dir) Remove(id raft.GroupID) error {
	d.Files.RLock()
	defer d.Files.RUnlock()
	if !d.isRemoved(id) { // or an earlier call has marked it
		r, err := d.TombstoneOf(id)
		if err == nil && !r.IsEmpty() {
			err = d.markRemoved(id, &r)
		}
		if err != nil {
			return errorf("balsa: remove group %d: %w", datadir.PublicID(id), err)
		}
	}
	d.endRepair(id)
	return d.delete(id)
}

// markRemoved durably writes a group's tombstone.
func (d *Dir) markRemoved(id raft.GroupID, r *directory.Tombstone) error {
	if err := d.config.FS.MkdirAll(d.removedDir()); err != nil {
		return err
	}
	if err := r.Write(d.config.FS, d.removedDir(), directory.RemovedName(id)); err != nil {
		return err
	}
	//mutant:earlier removal-noted-before-the-tombstone
	d.noteRemoved(id, false)
	return nil
}

// delete deletes the data of a group that is removed.
func (d *Dir) delete(id raft.GroupID) error {
	if err := errors.Join(d.log.Remove(id), d.removeInitialMembers(id)); err != nil {
		d.host.CheckLog(err)
		return errorf("balsa: remove the log of group %d: %w", datadir.PublicID(id), err)
	}
	d.host.LogDeleted(id)
	if err := d.deleteSnapshots(id); err != nil {
		return errorf("balsa: remove the snapshots of group %d: %w", datadir.PublicID(id), err)
	}
	d.host.GroupDeleted(id)
	return nil
}

func (d *Dir) removeInitialMembers(id raft.GroupID) error {
	if _, found, err := directory.ReadInitialMembers(d.log, id); !found {
		return err
	}
	return d.log.Remove(directory.InitialMembersID(id))
}

func (d *Dir) deleteSnapshots(id raft.GroupID) error {
	all := func(checkpoint.Key) bool { return true }
	checkpoints := directory.Stored{Fsys: d.config.FS, Dir: d.config.Dir}.Checkpoints()
	return errors.Join(d.snapshots.RemoveGroup(id), checkpoints.Remove(id, all), d.removeMirrored(id))
}

// PrepareRejoin prepares the data directory for a group that is about to be joined, and returns its tombstone, which is
// empty if the group was never removed from this host.
func (d *Dir) PrepareRejoin(id raft.GroupID) (r directory.Tombstone, err error) {
	rejoined, removed := d.wasRemoved(id)
	if !removed {
		return r, nil
	}
	fsys, dir := d.config.FS, d.removedDir()
	d.Files.RLock()
	defer d.Files.RUnlock()
	if !rejoined {
		//mutant:later 2 rejoined-before-the-old-log-is-gone
		if err := d.delete(id); err != nil { // an earlier call may have left something
			return r, err
		}
		// Otherwise a power failure could bring the old snapshots back, and they would be mistaken for the new
		// member's.
		//mutant:skip removed-snapshots-return
		//mutant:later rejoined-before-snapshots-are-gone
		if err := fsys.SyncDir(fspath.Join(d.config.Dir, datadir.SnapshotsDir)); err != nil {
			return r, errorf("balsa: rejoin group %d: %w", datadir.PublicID(id), err)
		}
		if err := d.renameTombstone(directory.RemovedName(id), directory.RejoinedName(id)); err != nil {
			return r, errorf("balsa: rejoin group %d: %w", datadir.PublicID(id), err)
		}
		d.noteRemoved(id, true)
	}
	// Before the new member stores anything: with the old name, the next start would delete that.
	//mutant:skip rejoin-not-synced
	if err := fsys.SyncDir(dir); err != nil {
		return r, errorf("balsa: rejoin group %d: %w", datadir.PublicID(id), err)
	}
	r, err = directory.ReadTombstone(fsys, dir, directory.RejoinedName(id))
	if err == nil {
		d.logger.Info("this member cannot lead until it has caught up with the log that it lost",
			"group", uint64(id), "index", uint64(r.LastIndex), "term", uint64(r.LastTerm))
	}
	return r, err
}

func (d *Dir) renameTombstone(from, to string) error {
	fsys, dir := d.config.FS, d.removedDir()
	// A copy under the old name would be restored, and the next start would delete the new member's data.
	if err := errors.Join(directory.TombstoneFile(from).Unmirror(fsys, dir),
		directory.TombstoneFile(to).Unmirror(fsys, dir)); err != nil {
		return err
	}
	//mutant:earlier tombstone-renamed-before-its-copy
	if err := fsys.Rename(fspath.Join(dir, from), fspath.Join(dir, to)); err != nil {
		return err
	}
	directory.TombstoneFile(to).Heal(fsys, dir, d.ReportCorruption) // the scrubber retries it
	return nil
}

// FinishRemovals deletes what a crash has left of groups that were removed.
func (d *Dir) FinishRemovals() error {
	removed, rejoined, err := directory.ReadRemoved(d.config.FS, d.config.Dir)
	if err != nil {
		return err
	}
	// The process that renamed a tombstone may have been killed before the rename was durable. If the group's data were
	// deleted first, a power failure could bring the group back without its votes, or restart a completed repair.
	//mutant:later 2 data-deleted-before-the-tombstone-is-durable
	if err := d.config.FS.SyncDir(d.removedDir()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return errorf("balsa: finish the removal of groups: %w", err)
	}
	for _, id := range rejoined {
		d.noteRemoved(id, true)
		r, err := directory.ReadTombstone(d.config.FS, d.removedDir(), directory.RejoinedName(id))
		d.setPending(id, r.Repair || err != nil) // if in doubt, keep the old WALs; Join reports the error
	}
	for _, id := range removed {
		d.setPending(id, false)
		d.noteRemoved(id, false)
		if err := d.delete(id); errors.Is(err, wal.ErrFailed) {
			return err
		} else if err != nil {
			d.logger.Warn("failed to delete the data of a removed group; will retry at the next start", "error", err)
		}
	}
	if len(d.PendingGroups()) == 0 && d.Found() > 0 {
		d.pruneOldWALs()
	}
	return nil
}
