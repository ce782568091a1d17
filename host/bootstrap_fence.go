package host

import (
	"encoding/binary"
	"errors"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
	"github.com/balsa-raft/balsa/vfs"
)

// ErrFenced is wrapped by the error of a member whose cluster was replaced by a recovery plan (ADR 29).
var ErrFenced = errors.New("balsa: this member is fenced")

// Fence keeps the data directory of a stopped member from starting in its cluster again.
func Fence(fsys vfs.FS, dir string, successor uint64) error {
	return withDir(fsys, dir, func(o datadir.Manifest) error { return writeFence(fsys, dir, o.ClusterID, successor) })
}

func writeFence(fsys vfs.FS, dir string, cluster, successor uint64) error {
	le := binary.LittleEndian
	return datadir.FenceFile.Write(fsys, dir, le.AppendUint64(le.AppendUint64(nil, cluster), successor))
}

// CheckFence returns an error that wraps ErrFenced if dir is fenced in the given cluster.
func CheckFence(fsys vfs.FS, dir string, cluster uint64) error {
	body, err := datadir.FenceFile.Read(fsys, dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil || binary.LittleEndian.Uint64(body) != cluster:
		return err
	}
	return errFenced(dir, cluster, binary.LittleEndian.Uint64(body[8:]))
}

func errFenced(dir string, cluster, successor uint64) error {
	return errorf(`%w: "balsa recover apply" has replaced its cluster, %x, with cluster %x. If that command was `+
		"interrupted on this host, run it again. Otherwise move %s aside, because it may have writes that the new "+
		"cluster lacks, and join the new cluster with an empty directory (balsa server --join, or Config.Join)",
		ErrFenced, cluster, successor, dir)
}

// MeetCluster is called when a server of another cluster responds at a peer's address. If that cluster has replaced
// this one, the host stops, now and at all later starts.
func (h *Host) MeetCluster(other uint64) {
	own, dir := h.Identity().ClusterID, h.config.Dir
	if !lineage.Replaces(other, own) || !h.halt("stopped this member permanently", errFenced(dir, own, other)) {
		return
	}
	if err := writeFence(h.config.FS, dir, own, other); err != nil {
		h.logger.Error("failed to mark the data directory; do not restart this member", "error", err)
	}
}

// Succeed gives a directory that Begin has just created the given cluster ID, as the successor of the former clusters.
func Succeed(fsys vfs.FS, dir string, former []uint64, cluster uint64) error {
	return withDir(fsys, dir, func(o datadir.Manifest) error {
		o.Former, o.ClusterID = append(o.Former, former[max(0, len(former)+1-datadir.FormerMax):]...), cluster
		return o.Write(fsys, dir)
	})
}
