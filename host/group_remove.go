package host

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/wal"
)

// A group that is removed from a host loses its log there. The host keeps a tombstone in the directory "removed", which
// is durable before anything is deleted. So a crash leaves either the whole group, or the tombstone, and then the next
// start deletes the rest.
//
// When the group is joined again, the tombstone is renamed. From then on the group's log and snapshots are the new
// member's, and no start deletes them. The tombstone stays until they have made it obsolete.

const (
	rejoinedSuffix = ".joined"
)

func removedName(id raft.GroupID) string { return fmt.Sprintf("%016x", uint64(id)) }

func rejoinedName(id raft.GroupID) string { return removedName(id) + rejoinedSuffix }

// Remove deletes a group's log and snapshots from the host. The caller deletes the state machine's own files. A small
// tombstone with the member's term and vote stays, so that the group can be joined again safely.
//
// The group must have left (Leave), or not have been joined since the start. Remove does not involve the other members:
// remove this host from the group first. Otherwise acknowledged writes have one replica less, until the group is joined
// again and has caught up.
//
// Remove can be retried. If it fails before the tombstone is durable, the group is unchanged. Otherwise the next start
// deletes what is left.
func (h *Host) Remove(id raft.GroupID) error {
	if err := h.registry.claim(id); err != nil {
		return err
	}
	defer h.registry.giveUp(id)
	h.repairs.files.RLock()
	defer h.repairs.files.RUnlock()
	if rejoined, removed := h.registry.wasRemoved(id); rejoined || !removed { // else an earlier call has got this far
		r, err := h.tombstoneOf(id)
		if err == nil && !r.isEmpty() {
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
func (h *Host) markRemoved(id raft.GroupID, r *tombstone) error {
	if err := h.config.FS.MkdirAll(h.removedDir()); err != nil {
		return err
	}
	if err := r.write(h.config.FS, h.removedDir(), removedName(id)); err != nil {
		return err
	}
	h.registry.noteRemoved(id, false)
	return nil
}

func (h *Host) removedDir() string { return path.Join(h.config.Dir, datadir.RemovedDir) }

// delete deletes the data of a group that is removed.
func (h *Host) delete(id raft.GroupID) error {
	if err := errors.Join(h.log.Remove(id), h.forgetFounders(id)); err != nil {
		h.checkLog(err)
		return errorf("balsa: remove the log of group %d: %w", datadir.PublicID(id), err)
	}
	h.history.forget(id)
	if err := h.deleteSnapshots(id); err != nil {
		return errorf("balsa: remove the snapshots of group %d: %w", datadir.PublicID(id), err)
	}
	h.preparer.poke() // some WAL segments may be obsolete now
	h.history.forgetDiverged(id)
	return nil
}

func (h *Host) deleteSnapshots(id raft.GroupID) error {
	all := func(checkpoint.Key) bool { return true }
	return errors.Join(h.snapshots.RemoveGroup(id), h.checkpoints().Remove(id, all), h.removeMirrored(id))
}

// checkLog stops the host if err says that the log has stopped.
func (h *Host) checkLog(err error) {
	if errors.Is(err, wal.ErrFailed) {
		h.fail(err)
	}
}

// prepareRejoin prepares the data directory for a group that is about to be joined, and returns its tombstone, which is
// empty if the group was never removed from this host.
func (h *Host) prepareRejoin(id raft.GroupID) (r tombstone, err error) {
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
		// Otherwise a loss of power could bring snapshots back, and they would be taken for the new member's.
		//mutant:skip removed-snapshots-return
		if err := fsys.SyncDir(path.Join(h.config.Dir, datadir.SnapshotsDir)); err != nil {
			return r, errorf("balsa: rejoin group %d: %w", datadir.PublicID(id), err)
		}
		if err := h.renameTombstone(removedName(id), rejoinedName(id)); err != nil {
			return r, errorf("balsa: rejoin group %d: %w", datadir.PublicID(id), err)
		}
		h.registry.noteRemoved(id, true)
	}
	// Before the new member stores anything: with the old name, the next start would delete that.
	//mutant:skip rejoin-not-synced
	if err := fsys.SyncDir(dir); err != nil {
		return r, errorf("balsa: rejoin group %d: %w", datadir.PublicID(id), err)
	}
	if r, err = readTombstone(fsys, dir, rejoinedName(id)); err == nil {
		h.logger.Info("this member cannot lead until it has caught up with its former log",
			"group", uint64(id), "index", uint64(r.LastIndex), "term", uint64(r.LastTerm))
	}
	return r, err
}

func (h *Host) renameTombstone(from, to string) error {
	fsys, dir := h.config.FS, h.removedDir()
	// A copy under the old name would be restored, and the next start would delete the new member's data.
	if err := errors.Join(tombstoneFile(from).Unmirror(fsys, dir), tombstoneFile(to).Unmirror(fsys, dir)); err != nil {
		return err
	}
	if err := fsys.Rename(path.Join(dir, from), path.Join(dir, to)); err != nil {
		return err
	}
	tombstoneFile(to).Heal(fsys, dir, h.reportCorruption) // the scrubber retries it
	return nil
}

// errNoLeader returns ErrNoLeader, with the likely reason if the group was removed from this host and is still empty.
func (g *Group) errNoLeader() error {
	if err := g.fetch.err.Load(); err != nil {
		return errorf("%w: %v", ErrNoLeader, *err)
	}
	if !g.cameBack || g.Executed() > 0 {
		return ErrNoLeader
	}
	return errorf("%w: the group was removed from this host, and needs a leader that still has its data; "+
		"if too many members have removed it, start a group with a new ID", ErrNoLeader)
}

// dropTombstone deletes the tombstone of a rejoined group, whose new log has caught up with it.
func (h *Host) dropTombstone(id raft.GroupID) {
	if err := tombstoneFile(rejoinedName(id)).Remove(h.config.FS, h.removedDir()); err != nil {
		h.logger.Warn("failed to remove obsolete tombstone file", "error", err)
		return // it does no harm
	}
	h.registry.forgetRemoved(id)
	h.endRepair(id)
}

// finishRemovals deletes what a crash has left of groups that were removed.
func (h *Host) finishRemovals() error {
	removed, rejoined, err := readRemoved(h.config.FS, h.config.Dir)
	if err != nil {
		return err
	}
	// The process that gave a file its name may have been killed before that was durable. If the group's data went
	// first, a loss of power could bring the group back without its votes. Or it could restart a completed repair.
	if err := h.config.FS.SyncDir(h.removedDir()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return errorf("balsa: finish the removal of groups: %w", err)
	}
	for _, id := range rejoined {
		h.registry.noteRemoved(id, true)
		r, err := readTombstone(h.config.FS, h.removedDir(), rejoinedName(id))
		h.repairs.setPending(id, r.repair || err != nil) // in doubt the former WALs are kept; Join reports the error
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

// readRemoved returns the groups that were removed from the data directory dir, and those that were joined again since.
// A group that is in both lists was removed once more, and counts as removed.
func readRemoved(fsys vfs.FS, dir string) (removed, rejoined []raft.GroupID, err error) {
	names, err := fsys.List(path.Join(dir, datadir.RemovedDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, errorf("balsa: list removed groups: %w", err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, ".new") { // a crash has kept it from getting its name: see datadir.File
			continue
		}
		of := &removed
		number, joined := strings.CutSuffix(name, rejoinedSuffix)
		if joined {
			of = &rejoined
		}
		id, err := strconv.ParseUint(number, 16, 64)
		if err != nil || removedName(raft.GroupID(id)) != number {
			return nil, nil, fmt.Errorf("balsa: %s is not the name of a group", path.Join(dir, datadir.RemovedDir, name))
		}
		*of = append(*of, raft.GroupID(id))
	}
	return removed, rejoined, nil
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
