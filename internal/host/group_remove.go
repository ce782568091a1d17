package host

import "github.com/balsa-raft/balsa/raft"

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
	if err := h.repairs.Remove(id); err != nil {
		return err
	}
	h.removeSavedResults(id)
	h.discovery.Removed(id)
	return nil
}
