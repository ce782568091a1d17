package host

import (
	"errors"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/vfs"
)

// openIdentity reads or creates the identity file. With Config.AnyCluster it leaves the creation to Bind.
func (h *Host) openIdentity(incarnation uint64) (datadir.Manifest, error) {
	c := &h.config
	want := datadir.Identity{ClusterID: c.ClusterID, Member: c.ID, Incarnation: incarnation}
	h.bound = make(chan struct{})
	if c.AnyCluster {
		stored, err := datadir.ReadManifest(c.FS, c.Dir)
		want.ClusterID = stored.ClusterID
		if errors.Is(err, fs.ErrNotExist) {
			return datadir.Manifest{Identity: want}, nil
		} else if err != nil {
			return stored, err
		}
	}
	close(h.bound)
	return datadir.Open(c.FS, c.Dir, want)
}

// Bound returns a channel that is closed once the data directory belongs to a cluster.
func (h *Host) Bound() <-chan struct{} { return h.bound }

// Bind durably assigns a host that is not Bound to a cluster. Until then the host must accept no peer and bootstrap no
// group, and Config.FS must stage all changes; commit applies them to disk. A failure stops the host.
//
// The identity file is written first, as at any first start. So a crash leaves either no data directory, or one of this
// cluster that the next start completes.
func (h *Host) Bind(cluster uint64, disk vfs.FS, commit func() error) error {
	if err := h.Err(); err != nil {
		return err
	}
	id := h.Identity()
	id.ClusterID = cluster
	_, err := datadir.Open(disk, h.config.Dir, datadir.Identity(id))
	if err == nil {
		err = commit()
	}
	if err == nil { // the staged evidence has no cluster ID, so the next start would ignore it
		err = h.reverts.WriteStarts(disk, datadir.Identity(id))
	}
	if err != nil {
		h.halt("failed to join the cluster; stopped this member", errorf("write to the data directory: %w", err))
		return h.Err()
	}
	h.opening.Lock()
	defer h.opening.Unlock()
	for _, store := range []*snapshot.Store{h.snapshots, h.outgoing.Load()} {
		if store != nil {
			store.SetClusterID(cluster)
		}
	}
	h.identity.Store(&id)
	h.repairs.SetClusterID(cluster)
	close(h.bound)
	return nil
}
