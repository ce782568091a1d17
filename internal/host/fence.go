package host

import (
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/vfs"
)

// Fence keeps the data directory of a stopped member from starting in its cluster again.
func Fence(fsys vfs.FS, dir string, successor uint64) error {
	dir, err := datadir.Find(fsys, dir)
	if err != nil {
		return err
	}
	return directory.WithDir(fsys, dir, func(o datadir.Manifest) error {
		return datadir.Fence(fsys, dir, o.ClusterID, successor)
	})
}

// CheckFence returns an error that wraps ErrFenced if dir is fenced in the given cluster.
func CheckFence(fsys vfs.FS, dir string, cluster uint64) error {
	dir, err := datadir.Find(fsys, dir)
	if err != nil {
		return err
	}
	return datadir.CheckFence(fsys, dir, cluster)
}

// MeetCluster is called when a server of another cluster responds at a peer's address. If that cluster has replaced
// this one, the host stops, now and at all later starts. Of other, only Cluster is required.
func (h *Host) MeetCluster(other lineage.Record) {
	own, dir := h.Identity().ClusterID, h.config.Dir
	record := lineage.Record{Cluster: own}
	// Only a server's recovery lists other members. With an ID and no membership, any host would count as abandoned.
	if groups := h.registry.all(); len(groups) == 1 {
		record.Member = h.config.ID
		record.Membership = lineage.MembershipOf(groups[0].Configuration())
	}
	if !record.YieldsTo(other) {
		return
	}
	wasRunning := h.halt("stopped this member permanently", datadir.FencedError(dir, own, other.Cluster))
	if !wasRunning {
		return
	}
	if err := datadir.Fence(h.config.FS, dir, own, other.Cluster); err != nil {
		h.logger.Error("failed to mark the data directory; do not restart this member", "error", err)
	}
}
