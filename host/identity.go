package host

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"slices"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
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
	if err == nil { // the staged history has no cluster ID, so the next start would ignore it
		err = h.history.WriteStarts(disk, datadir.Identity(id))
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

// Fence keeps the data directory of a stopped member from starting in its cluster again.
func Fence(fsys vfs.FS, dir string, successor uint64) error {
	return directory.WithDir(fsys, dir, func(o datadir.Manifest) error {
		return datadir.Fence(fsys, dir, o.ClusterID, successor)
	})
}

// CheckFence returns an error that wraps ErrFenced if dir is fenced in the given cluster.
func CheckFence(fsys vfs.FS, dir string, cluster uint64) error {
	return datadir.CheckFence(fsys, dir, cluster)
}

// MeetCluster is called when a server of another cluster responds at a peer's address. If that cluster has replaced
// this one, the host stops, now and at all later starts.
func (h *Host) MeetCluster(other uint64) {
	own, dir := h.Identity().ClusterID, h.config.Dir
	if !lineage.Replaces(other, own) ||
		!h.halt("stopped this member permanently", datadir.FencedError(dir, own, other)) {
		return
	}
	if err := datadir.Fence(h.config.FS, dir, own, other); err != nil {
		h.logger.Error("failed to mark the data directory; do not restart this member", "error", err)
	}
}

// A server that bootstraps a cluster alone is a quorum by itself. If it loses its disk and restarts with its original
// configuration, it bootstraps the cluster again, under the same ID. Both logs have entries of term 1, and Raft assumes
// that entries with the same index and term are equal. So the two must never communicate (docs/adr/0032).

// BeganAlone reports whether this data directory bootstrapped a cluster as its only voter, and NotAlone was not called
// since. Call it before the first Join, with the initial configuration. It fails after BegunTwice.
func (h *Host) BeganAlone(initial raft.Configuration) (bool, error) {
	if len(h.previousIDs) > 0 {
		return false, nil // restored or forced into a new cluster, so its cluster ID is unique
	}
	body, err := datadir.AloneFile.Read(h.config.FS, h.config.Dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		isOnlyVoter := slices.Equal(initial.Voters(), []raft.NodeID{h.config.ID})
		if !isOnlyVoter || len(h.Stored()) > 0 || h.Replacing() {
			return false, nil
		}
		return true, h.writeAlone(0)
	case err != nil:
		return false, err
	}
	if witness := raft.NodeID(binary.LittleEndian.Uint64(body)); witness != 0 {
		return false, errorf("%w: %w", ErrFailed, datadir.BootstrappedTwiceError(h.config.Dir, witness))
	}
	return true, nil
}

// NotAlone records that the cluster has gained a second voter.
func (h *Host) NotAlone() error {
	h.repairs.Files.RLock()
	defer h.repairs.Files.RUnlock()
	return datadir.AloneFile.Remove(h.config.FS, h.config.Dir)
}

// BegunTwice stops the host after a duplicate bootstrap, now and at all later starts. witness is a member of the other
// cluster with the same ID.
func (h *Host) BegunTwice(witness raft.NodeID) {
	if !h.halt("stopped this member permanently", datadir.BootstrappedTwiceError(h.config.Dir, witness)) {
		return
	}
	if err := h.writeAlone(witness); err != nil {
		h.logger.Error("failed to mark the data directory; do not restart this member", "error", err)
	}
}

func (h *Host) writeAlone(witness raft.NodeID) error {
	h.repairs.Files.RLock()
	defer h.repairs.Files.RUnlock()
	return datadir.AloneFile.Write(h.config.FS, h.config.Dir, binary.LittleEndian.AppendUint64(nil, uint64(witness)))
}

// checkDuplicateBootstrap stops the group if m reveals a duplicate bootstrap, and reports whether it does. A group that
// has never had another member cannot have another leader. Called by the shard, before the core sees m.
func (g *shardGroup) checkDuplicateBootstrap(from raft.NodeID, m raft.Message) bool {
	c := g.shared.configuration.Load()
	wasAlwaysAlone := len(c.Members) == 1 && c.Change == 0 && !g.shared.rejoined
	if !wasAlwaysAlone || !isReplication(m) {
		return false
	}
	if !g.shared.isSelf(c.Members[0]) {
		return false // this member is catching up with a log that another incarnation started
	}
	g.fail(errorf("%w: this member bootstrapped the group alone, but member %x leads it from another bootstrap. "+
		"The writes that were acknowledged here are not in that group. Remove the group here, and join it without "+
		"its initial members",
		ErrBegunTwice, uint64(from)))
	return true
}
