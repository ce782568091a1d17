package repair

import (
	"errors"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

func (d *Dir) removedDir() string { return fspath.Join(d.config.Dir, datadir.RemovedDir) }

// wasRemoved reports whether a group has a tombstone, and whether it was joined again since.
func (d *Dir) wasRemoved(id raft.GroupID) (rejoined, removed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	rejoined, removed = d.removed[id]
	return rejoined, removed
}

// isRemoved reports whether a group was removed, and not joined again. What is left of its data is then obsolete.
func (d *Dir) isRemoved(id raft.GroupID) bool {
	rejoined, removed := d.wasRemoved(id)
	return removed && !rejoined
}

func (d *Dir) noteRemoved(id raft.GroupID, rejoined bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.removed[id] = rejoined
}

func (d *Dir) forgetRemoved(id raft.GroupID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.removed, id)
}

// Tombstone reads a group's tombstone, which is empty if it has none.
func (d *Dir) Tombstone(id raft.GroupID) (directory.Tombstone, error) {
	rejoined, removed := d.wasRemoved(id)
	if !removed {
		return directory.Tombstone{}, nil
	}
	name := directory.RemovedName(id)
	if rejoined {
		name = directory.RejoinedName(id)
	}
	return directory.ReadTombstone(d.config.FS, d.removedDir(), name)
}

// TombstoneOf computes the tombstone of a group from the data directory. The group is not joined.
func (d *Dir) TombstoneOf(id raft.GroupID) (r directory.Tombstone, err error) {
	//mutant:false tombstones-not-merged
	if rejoined, _ := d.wasRemoved(id); rejoined {
		r, err = directory.ReadTombstone(d.config.FS, d.removedDir(), directory.RejoinedName(id))
		if err != nil {
			return r, err
		}
	}
	r.Merge(d.tombstoneFrom(d.log.Summary(id)))
	return r, nil
}

// tombstoneFrom builds a tombstone from a group's log summary and snapshots.
func (d *Dir) tombstoneFrom(summary wal.Summary) (r directory.Tombstone) {
	log := directory.LogState(summary.Recovered)
	r.HardState = log.HardState
	//mutant:replace log.LastTerm() log.HardState.CurrentTerm tombstone-in-the-current-term
	r.Advance(log.Last, log.LastTerm())
	//mutant:skip tombstone-omits-snapshot
	r.Advance(d.snapshots.End(summary.Group)) // the snapshot may be newer than the log, and was acknowledged too
	if r.CurrentTerm < r.LastTerm {           // see directory.ResetTo
		r.HardState = raft.HardState{CurrentTerm: r.LastTerm}
	}
	// Without the members, a repair would ask no peer, and wait for a leader.
	r.Members, _ = raft.DecodeConfiguration(d.lastMembers(summary).Data)
	return r
}

// NoteMembers records in the WAL's summary a configuration that only a snapshot has. A member that loses the snapshot
// would otherwise fall back to the initial members, both to vote and to fetch its entries.
func (d *Dir) NoteMembers(id raft.GroupID) error {
	return d.log.NoteMembers(id, d.lastMembers(d.log.Summary(id)))
}

// lastMembers returns the last configuration in a log and the group's snapshots.
func (d *Dir) lastMembers(sum wal.Summary) raft.Entry {
	members, log := sum.Members, directory.LogState(sum.Recovered)
	if n := len(sum.Configurations); n > 0 && members.Index == 0 { // a later one was truncated
		if es, err := d.log.Entries(sum.Group, sum.Configurations[n-1], sum.Configurations[n-1], 0); err == nil {
			members = es[0]
		}
	}
	m, ok, _ := d.snapshots.Latest(sum.Group)
	if ok && (m.Index >= members.Index || supersedesLog(m, log)) {
		return raft.Entry{Index: m.Index, Data: m.Configuration}
	}
	return members
}

// markRepairing durably writes the tombstone of a group that is about to lose entries.
func (d *Dir) markRepairing(id raft.GroupID, now directory.Tombstone) error {
	d.Files.RLock()
	defer d.Files.RUnlock()
	fsys, dir := d.config.FS, d.removedDir()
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
	d.noteRemoved(id, true)
	d.setPending(id, true)
	return nil
}

// DropTombstone deletes the tombstone of a rejoined group, whose new log has caught up with it. The caller holds
// Files.
func (d *Dir) DropTombstone(id raft.GroupID) {
	if err := directory.TombstoneFile(directory.RejoinedName(id)).Remove(d.config.FS, d.removedDir()); err != nil {
		d.logger.Warn("failed to remove obsolete tombstone file", "error", err)
		return // a stale tombstone is harmless
	}
	d.forgetRemoved(id)
	d.endRepair(id)
}
