package host

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// A server that bootstraps a cluster alone is a quorum by itself. If it loses its disk and restarts with its original
// configuration, it bootstraps the cluster again, under the same ID. Both logs have entries of term 1, and Raft assumes
// that entries with the same index and term are equal. So the two must never communicate (ADR 49).

// BootstrappedAlone reports whether this data directory bootstrapped a cluster as its only voter, and NotAlone was not
// called since. Call it before the first Join, with the initial configuration. It fails after BootstrappedTwice.
func (h *Host) BootstrappedAlone(initial raft.Configuration) (bool, error) {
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

// BootstrappedTwice stops the host after a duplicate bootstrap, now and at all later starts. witness is a member of the
// other cluster with the same ID.
func (h *Host) BootstrappedTwice(witness raft.NodeID) {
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
