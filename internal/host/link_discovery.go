package host

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/discovery"
	"github.com/balsa-raft/balsa/raft"
)

// Discovery returns the tracker of groups that this host should join. The node or the simulator drives it.
func (h *Host) Discovery() *discovery.Tracker { return &h.discovery }

// discoveryLink implements discovery.Local.
type discoveryLink struct{ h *Host }

func (l discoveryLink) Stored() []raft.GroupID         { return l.h.Stored() }
func (l discoveryLink) IsClaimed(id raft.GroupID) bool { return l.h.registry.isClaimed(id) }

// RemovedAt returns zero if the tombstone is unreadable. Join then reports the error.
func (l discoveryLink) RemovedAt(id raft.GroupID) raft.Index {
	if r, err := l.h.repairs.Tombstone(id); err == nil && !r.Repair {
		return r.LastIndex
	}
	return 0
}

// HasReplaced looks for a record of Expect, which stays until its group is removed.
func (l discoveryLink) HasReplaced() bool {
	return slices.ContainsFunc(l.h.Stored(), func(id raft.GroupID) bool {
		stored, _, _ := directory.ReadInitialMembers(l.h.log, id)
		return stored.Change == bootstrapped.Change && len(stored.Members) == 0
	})
}
