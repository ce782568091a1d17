package host

import (
	"errors"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wal"
)

// Remove deletes a group's log and snapshots from the host. The caller deletes the state machine's own files. A small
// tombstone with the member's term and vote stays, so that the group can be joined again safely.
//
// The group must have left (Leave), or not have been joined since the start. Remove does not involve the other members:
// remove this host from the group first. Otherwise acknowledged writes have one replica fewer until the group is joined
// again and has caught up.
//
// Remove can be retried. If it fails before the tombstone is durable, the group is unchanged. Otherwise the next start
// deletes what is left.
func (h *Host) Remove(id raft.GroupID) error {
	if err := h.registry.claim(id); err != nil {
		return err
	}
	defer h.registry.release(id)
	return h.repairs.Remove(id)
}

// checkLog stops the host if err reports that the WAL has failed.
func (h *Host) checkLog(err error) {
	if errors.Is(err, wal.ErrFailed) {
		h.fail(err)
	}
}

// errNoLeader returns ErrNoLeader, with the likely reason if the group was removed from this host and is still empty.
func (g *Group) errNoLeader() error {
	if err := g.repairErr.Load(); err != nil {
		return errorf("%w: %v", ErrNoLeader, *err)
	}
	if !g.rejoined || g.Executed() > 0 {
		return ErrNoLeader
	}
	return errorf("%w: the group was removed from this host, and needs a leader that still has its data; "+
		"if too many members have removed it, start a group with a new ID", ErrNoLeader)
}
