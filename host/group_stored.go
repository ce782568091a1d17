package host

import (
	"slices"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// Stored returns the groups of which the data directory has entries or a snapshot, ascending. With Config.KeepFounders
// it also has those that were only joined. If the WAL cannot be read, the host stops.
func (h *Host) Stored() []raft.GroupID {
	ids, err := storedGroups(h.log, h.snapshots)
	h.checkLog(err)
	ids = append(ids, h.repairs.pendingGroups()...)
	slices.Sort(ids)
	return slices.Compact(ids)
}

func storedGroups(log recoveredLog, snapshots *snapshot.Store) (ids []raft.GroupID, err error) {
	ids = snapshots.Groups()
	var records []raft.GroupID
	for _, found := range log.Groups() {
		if isFounders(found) {
			records = append(records, found.Group)
		} else if found.LastIndex > 0 {
			ids = append(ids, found.Group)
		}
	}
	// A group with entries outranks the record with its lower bits, which 0.2.0 may have left of a mistaken Join.
	outranked := map[raft.GroupID]bool{}
	for _, id := range ids {
		if id < foundersIDs {
			outranked[foundersID(id)] = true
		}
	}
	for i := 0; i < len(records) && err == nil; i++ {
		if outranked[records[i]] {
			continue
		}
		var id raft.GroupID
		if id, _, err = readFoundersRecord(log, records[i]); id != 0 {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), err
}

// Inspect reports what the data directory has of a group: entries or a snapshot; founders from an earlier Join (see
// Config.KeepFounders); and the note that Remove has deleted entries of it.
func (h *Host) Inspect(id raft.GroupID) (entries, founders, removed bool, err error) {
	kept, _, err := keptFounders(h.log, id)
	var r tombstone
	if rejoined, was := h.registry.wasRemoved(id); was && err == nil {
		name := removedName(id)
		if rejoined {
			name = rejoinedName(id)
		}
		r, err = readTombstone(h.config.FS, h.removedDir(), name)
	}
	h.checkLog(err)
	return h.hasEntries(id), len(kept.Members) > 0, r.LastIndex > 0 && !r.repair, err
}

// hasEntries reports whether the data directory has entries or a snapshot of a group.
func (h *Host) hasEntries(id raft.GroupID) bool {
	last, _ := h.snapshots.End(id)
	return last > 0 || h.log.Group(id).LastIndex > 0 || h.repairs.isPending(id)
}
