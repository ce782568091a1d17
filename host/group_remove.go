package host

import (
	"errors"
	"io/fs"
	"path"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wal"
)

// A group that is removed from a host loses its log there. The host keeps a tombstone in the directory "removed", which
// is durable before anything is deleted. So a crash leaves either the whole group, or the tombstone, and then the next
// start deletes the rest.
//
// When the group is joined again, the tombstone is renamed. From then on the group's log and snapshots are the new
// member's, and no start deletes them. The tombstone stays until they have made it obsolete.

// Remove deletes a group's log and snapshots from the host. The caller deletes the state machine's own files. A small
// tombstone with the member's term and vote stays, so that the group can be joined again safely.
//
// The group must have left (Leave), or not have been joined since the start. Remove does not involve the other members:
// remove this host from the group first. Otherwise acknowledged writes have one replica fewer until the group is joined
// again and has caught up.
//
// Remove can be retried. If it fails before the tombstone is durable, the group is unchanged. Otherwise the next start
// deletes what is left.
func (h *Host) Remove(id raft.GroupID) error {
	if err := h.registry.claim(id); err != nil {
		return err
	}
	defer h.registry.release(id)
	h.repairs.files.RLock()
	defer h.repairs.files.RUnlock()
	if rejoined, removed := h.registry.wasRemoved(id); rejoined || !removed { // or an earlier call has marked it
		r, err := h.tombstoneOf(id)
		if err == nil && !r.IsEmpty() {
			err = h.markRemoved(id, &r)
		}
		if err != nil {
			return errorf("balsa: remove group %d: %w", datadir.PublicID(id), err)
		}
	}
	h.endRepair(id)
	return h.delete(id)
}

// markRemoved durably writes a group's tombstone.
func (h *Host) markRemoved(id raft.GroupID, r *directory.Tombstone) error {
	if err := h.config.FS.MkdirAll(h.removedDir()); err != nil {
		return err
	}
	if err := r.Write(h.config.FS, h.removedDir(), directory.RemovedName(id)); err != nil {
		return err
	}
	h.registry.noteRemoved(id, false)
	return nil
}

func (h *Host) removedDir() string { return path.Join(h.config.Dir, datadir.RemovedDir) }

// delete deletes the data of a group that is removed.
func (h *Host) delete(id raft.GroupID) error {
	if err := errors.Join(h.log.Remove(id), h.removeInitialMembers(id)); err != nil {
		h.checkLog(err)
		return errorf("balsa: remove the log of group %d: %w", datadir.PublicID(id), err)
	}
	h.history.forget(id)
	if err := h.deleteSnapshots(id); err != nil {
		return errorf("balsa: remove the snapshots of group %d: %w", datadir.PublicID(id), err)
	}
	h.preparer.wake() // some WAL segments may be obsolete now
	h.history.forgetDiverged(id)
	return nil
}

func (h *Host) deleteSnapshots(id raft.GroupID) error {
	all := func(checkpoint.Key) bool { return true }
	return errors.Join(h.snapshots.RemoveGroup(id), h.checkpoints().Remove(id, all), h.removeMirrored(id))
}

// checkLog stops the host if err reports that the WAL has failed.
func (h *Host) checkLog(err error) {
	if errors.Is(err, wal.ErrFailed) {
		h.fail(err)
	}
}

// prepareRejoin prepares the data directory for a group that is about to be joined, and returns its tombstone, which is
// empty if the group was never removed from this host.
func (h *Host) prepareRejoin(id raft.GroupID) (r directory.Tombstone, err error) {
	rejoined, removed := h.registry.wasRemoved(id)
	if !removed {
		return r, nil
	}
	fsys, dir := h.config.FS, h.removedDir()
	h.repairs.files.RLock()
	defer h.repairs.files.RUnlock()
	if !rejoined {
		if err := h.delete(id); err != nil { // an earlier call may have left something
			return r, err
		}
		// Otherwise a power failure could bring the old snapshots back, and they would be mistaken for the new
		// member's.
		//mutant:skip removed-snapshots-return
		if err := fsys.SyncDir(path.Join(h.config.Dir, datadir.SnapshotsDir)); err != nil {
			return r, errorf("balsa: rejoin group %d: %w", datadir.PublicID(id), err)
		}
		if err := h.renameTombstone(directory.RemovedName(id), directory.RejoinedName(id)); err != nil {
			return r, errorf("balsa: rejoin group %d: %w", datadir.PublicID(id), err)
		}
		h.registry.noteRemoved(id, true)
	}
	// Before the new member stores anything: with the old name, the next start would delete that.
	//mutant:skip rejoin-not-synced
	if err := fsys.SyncDir(dir); err != nil {
		return r, errorf("balsa: rejoin group %d: %w", datadir.PublicID(id), err)
	}
	if r, err = directory.ReadTombstone(fsys, dir, directory.RejoinedName(id)); err == nil {
		h.logger.Info("this member cannot lead until it has caught up with the log that it lost",
			"group", uint64(id), "index", uint64(r.LastIndex), "term", uint64(r.LastTerm))
	}
	return r, err
}

func (h *Host) renameTombstone(from, to string) error {
	fsys, dir := h.config.FS, h.removedDir()
	// A copy under the old name would be restored, and the next start would delete the new member's data.
	if err := errors.Join(directory.TombstoneFile(from).Unmirror(fsys, dir),
		directory.TombstoneFile(to).Unmirror(fsys, dir)); err != nil {
		return err
	}
	if err := fsys.Rename(path.Join(dir, from), path.Join(dir, to)); err != nil {
		return err
	}
	directory.TombstoneFile(to).Heal(fsys, dir, h.reportCorruption) // the scrubber retries it
	return nil
}

// errNoLeader returns ErrNoLeader, with the likely reason if the group was removed from this host and is still empty.
func (g *Group) errNoLeader() error {
	if err := g.fetch.err.Load(); err != nil {
		return errorf("%w: %v", ErrNoLeader, *err)
	}
	if !g.rejoined || g.Executed() > 0 {
		return ErrNoLeader
	}
	return errorf("%w: the group was removed from this host, and needs a leader that still has its data; "+
		"if too many members have removed it, start a group with a new ID", ErrNoLeader)
}

// dropTombstone deletes the tombstone of a rejoined group, whose new log has caught up with it.
func (h *Host) dropTombstone(id raft.GroupID) {
	if err := directory.TombstoneFile(directory.RejoinedName(id)).Remove(h.config.FS, h.removedDir()); err != nil {
		h.logger.Warn("failed to remove obsolete tombstone file", "error", err)
		return // a stale tombstone is harmless
	}
	h.registry.forgetRemoved(id)
	h.endRepair(id)
}

// finishRemovals deletes what a crash has left of groups that were removed.
func (h *Host) finishRemovals() error {
	removed, rejoined, err := directory.ReadRemoved(h.config.FS, h.config.Dir)
	if err != nil {
		return err
	}
	// The process that renamed a tombstone may have been killed before the rename was durable. If the group's data were
	// deleted first, a power failure could bring the group back without its votes, or restart a completed repair.
	if err := h.config.FS.SyncDir(h.removedDir()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return errorf("balsa: finish the removal of groups: %w", err)
	}
	for _, id := range rejoined {
		h.registry.noteRemoved(id, true)
		r, err := directory.ReadTombstone(h.config.FS, h.removedDir(), directory.RejoinedName(id))
		h.repairs.setPending(id, r.Repair || err != nil) // if in doubt, keep the old WALs; Join reports the error
	}
	for _, id := range removed {
		h.repairs.setPending(id, false)
		h.registry.noteRemoved(id, false)
		if err := h.delete(id); errors.Is(err, wal.ErrFailed) {
			return err
		} else if err != nil {
			h.logger.Warn("failed to delete the data of a removed group; will retry at the next start", "error", err)
		}
	}
	return nil
}

// wasRemoved reports whether a group was removed from this host, and whether it was joined again since.
func (d *registry) wasRemoved(id raft.GroupID) (rejoined, removed bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	rejoined, removed = d.removed[id]
	return rejoined, removed
}

func (d *registry) noteRemoved(id raft.GroupID, rejoined bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.removed[id] = rejoined
}

func (d *registry) forgetRemoved(id raft.GroupID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.removed, id)
}

// tombstoneOf computes the tombstone of a group from the data directory. The group is not joined.
func (h *Host) tombstoneOf(id raft.GroupID) (r directory.Tombstone, err error) {
	if rejoined, _ := h.registry.wasRemoved(id); rejoined {
		if r, err = directory.ReadTombstone(h.config.FS, h.removedDir(), directory.RejoinedName(id)); err != nil {
			return r, err
		}
	}
	r.Merge(h.tombstoneFrom(h.log.Summary(id)))
	return r, nil
}

// tombstoneFrom builds a tombstone from a group's log summary and snapshots.
func (h *Host) tombstoneFrom(summary wal.Summary) (r directory.Tombstone) {
	log := directory.LogState(summary.Recovered)
	r.HardState = log.HardState
	r.Advance(log.Last, log.LastTerm())
	r.Advance(h.snapshots.End(summary.Group)) // the snapshot may be newer than the log, and was acknowledged too
	if r.CurrentTerm < r.LastTerm {           // see directory.ResetTo
		r.HardState = raft.HardState{CurrentTerm: r.LastTerm}
	}
	// Without the members, a repair would ask no peer, and wait for a leader.
	r.Members, _ = raft.DecodeConfiguration(h.lastMembers(summary).Data)
	return r
}

// noteMembers records in the WAL's summary a configuration that only a snapshot has. A member that loses the snapshot
// would otherwise fall back to the initial members, both to vote and to fetch its entries.
func (h *Host) noteMembers(id raft.GroupID) error {
	return h.log.NoteMembers(id, h.lastMembers(h.log.Summary(id)))
}

// lastMembers returns the last configuration in a log and the group's snapshots.
func (h *Host) lastMembers(sum wal.Summary) raft.Entry {
	members, log := sum.Members, directory.LogState(sum.Recovered)
	if n := len(sum.Configurations); n > 0 && members.Index == 0 { // a later one was truncated
		if es, err := h.log.Entries(sum.Group, sum.Configurations[n-1], sum.Configurations[n-1], 0); err == nil {
			members = es[0]
		}
	}
	m, ok, _ := h.snapshots.Latest(sum.Group)
	if ok && (m.Index >= members.Index || m.Index >= log.First && !directory.Holds(log, m)) {
		return raft.Entry{Index: m.Index, Data: m.Configuration}
	}
	return members
}

// markRepairing durably writes the tombstone of a group that is about to lose entries.
func (h *Host) markRepairing(id raft.GroupID, now directory.Tombstone) error {
	h.repairs.files.RLock()
	defer h.repairs.files.RUnlock()
	fsys, dir := h.config.FS, h.removedDir()
	r, err := directory.ReadTombstone(fsys, dir, directory.RejoinedName(id))
	if errors.Is(err, fs.ErrNotExist) {
		err = fsys.MkdirAll(dir)
	}
	if err != nil {
		return err
	}
	r.Merge(now)
	r.Repair = true
	if err := r.Write(fsys, dir, directory.RejoinedName(id)); err != nil {
		return err
	}
	h.registry.noteRemoved(id, true)
	h.repairs.setPending(id, true)
	return nil
}
