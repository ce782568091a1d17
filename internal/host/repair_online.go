package host

import (
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// A running member has its state, and the terms of its log, in memory. So it needs no peer to repair its files: it
// writes a new snapshot, compacts the entries that it cannot read, and lets the WAL evacuate the rest.
//
// That fails only for unreadable entries that it has not applied. Then the host stops, and the next start repairs it.

// repairError describes the group's repair in progress, or is nil.
func (g *Group) repairError() error {
	if err := g.repairErr.Load(); err != nil {
		return *err
	}
	return valueOf(g.host.corruption.Load())
}

// startOnlineRepair starts the repair of a corrupt file on a running member. Any part may call it.
func (h *Host) startOnlineRepair(err error) {
	if h.stopIfWiped() {
		return
	}
	h.repairs.ReportCorruption(err)
	err = datadir.Corrupt(err)
	h.corruption.Store(&err)
	for _, g := range h.registry.all() {
		g.notify(NoticeRepair, 0, err)
		if raft.NodeID(g.leader.Load()) == h.config.ID {
			g.Transfer(0) // more of this disk may be corrupt, and peers catch up from the leader's
		}
	}
	h.preparer.wake()
}

// repairCorruptSnapshot is startOnlineRepair for a snapshot. Join repairs those of a group that is not running.
func (h *Host) repairCorruptSnapshot(id raft.GroupID, err error) {
	if h.Group(id) != nil {
		h.startOnlineRepair(err)
	}
}
