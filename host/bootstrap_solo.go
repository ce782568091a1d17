package host

import (
	"encoding/binary"
	"errors"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// A server that bootstraps a cluster alone is a quorum by itself. If it loses its disk and restarts with its original
// configuration, it bootstraps the cluster again, under the same ID. Both logs have entries of term 1, and Raft assumes
// that entries with the same index and term are equal. So the two must never communicate (docs/adr/0032).

// BeganAlone reports whether this data directory bootstrapped a cluster as its only voter, and NotAlone was not called
// since. Call it before the first Join, with the initial configuration. It fails after BegunTwice.
func (h *Host) BeganAlone(founders raft.Configuration) (bool, error) {
	if len(h.former) > 0 {
		return false, nil // it was restored, or has become a new cluster: no other one has its number
	}
	body, err := datadir.AloneFile.Read(h.config.FS, h.config.Dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		voters := founders.Voters()
		if len(voters) != 1 || voters[0] != h.config.ID || len(h.Stored()) > 0 || h.Replacing() {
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

// NotAlone notes that the cluster has got another voter.
func (h *Host) NotAlone() error {
	h.repairs.files.RLock()
	defer h.repairs.files.RUnlock()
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
	h.repairs.files.RLock()
	defer h.repairs.files.RUnlock()
	return datadir.AloneFile.Write(h.config.FS, h.config.Dir, binary.LittleEndian.AppendUint64(nil, uint64(witness)))
}

// leadsTwice stops the group if m reveals a duplicate bootstrap, and reports whether it does. A group that has never
// had another member cannot have another leader. Called by the shard, before the core sees m.
func (g *Group) leadsTwice(from raft.NodeID, m raft.Message) bool {
	c := g.configuration.Load()
	if len(c.Members) != 1 || c.Change != 0 || g.cameBack || !isLeaders(m) {
		return false
	}
	self, id := c.Members[0], g.host.Identity()
	if self.ID != id.Member || self.Incarnation != id.Incarnation && (self.Incarnation != 0 || !g.isFounder()) {
		return false // this member is catching up with a log that another incarnation started
	}
	g.fail(errorf("%w: this member bootstrapped the group alone, but member %x leads it from another bootstrap. "+
		"The writes that were acknowledged here are not in that group. Remove the group here, and join it without "+
		"its initial members",
		ErrBegunTwice, uint64(from)))
	return true
}
