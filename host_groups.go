package balsa

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// Groups returns the IDs of the groups that this host has joined or restored, and not removed. After a restart the
// application rejoins them by ID alone:
//
//	for _, id := range host.Groups() {
//		node, err := balsa.StartGroup(ctx, host, balsa.GroupConfig{ID: id}, newMachine(id))
//		...
//	}
//
// On a host that has replaced a lost data directory, it also returns the groups that the other hosts have reported.
// With Config.AutoReplace, an empty host may not know yet whether it is new. Groups then waits for a peer to dial it,
// until two seconds after OpenHost at most, and then for the replacement: up to ten seconds, or ten election timeouts
// if that is longer.
func (h *Host) Groups() []GroupID {
	h.awaitGroups(context.Background())
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Sorted(maps.Keys(h.numbers))
}

// ErrNoGroup is wrapped by the error of Host.Remove if the host has no such group.
var ErrNoGroup = errors.New("balsa: this host has no such group")

// Remove closes the group's Node, if there is one, and deletes the group's log and snapshots from this host. The
// application deletes the state machine's own files.
//
// Remove this host from the group's members first (Node.ChangeMembers), unless the whole group is being deleted.
// Otherwise the group loses a replica.
//
// StartGroup can make this host a member again, with an empty state machine, and the leader then sends it the state.
// But if the group was removed from all its hosts, or from so many that none is certain to have the newest state, the
// group and its ID are lost: StartGroup fails, or finds no leader.
//
// Remove also declines a group of an EventNotStarted, which this process then does not announce again.
//
// A small tombstone file remains for each removed group, with its member's term and vote.
func (h *Host) Remove(id GroupID) error {
	number := h.knownNumber(id)
	h.mu.Lock()
	r := h.joined[number]
	h.mu.Unlock()
	if number == 0 {
		return errorf("%w: group %d", ErrNoGroup, id)
	}
	if r != nil {
		r.drain()
		if err := h.leave(r); err != nil {
			return err
		}
	}
	return h.delete(number)
}

// delete deletes the data of a group that is not joined.
func (h *Host) delete(number raft.GroupID) error {
	if err := h.hosts.runtime.Host.Remove(number); err != nil {
		return err
	}
	h.hosts.runtime.ClearCommandVersion(number)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.numbers[idOf(number)] == number { // otherwise a concurrent StartGroup has corrected the number
		delete(h.numbers, idOf(number))
	}
	return nil
}

// isStored reports whether this host stores the group.
func (h *Host) isStored(number raft.GroupID) bool { return h.storedNumber(idOf(number)) == number }

// register registers the replica with this host.
func (h *Host) register(r *replica) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return ErrClosed
	}
	h.joined[r.number], h.numbers[idOf(r.number)] = r, r.number
	return nil
}

// leave stops the replica of a closed Node, and keeps its data.
func (h *Host) leave(r *replica) error {
	r.stopListening()
	h.hosts.stopArchive(r)
	leaving := r.group.Leave()
	<-leaving.Done()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.joined[r.number] == r { // it may have been joined again, by another Node
		delete(h.joined, r.number)
	}
	if err := leaving.Err(); !errors.Is(err, ErrClosed) {
		return err
	}
	return nil // the host was closed meanwhile
}

// handleStray handles a message for a group that is not joined here. If this host has a group with the same ID and
// different initial members, the two would wait for each other forever. The local group is stopped if it has no
// entries, so that the application sees the mistake.
func (h *Host) handleStray(from NodeID, target raft.GroupID) {
	h.mu.Lock()
	number := h.numbers[idOf(target)]
	r := h.joined[number]
	h.mu.Unlock()
	if r == nil || number == target || r.strayHandled.Swap(true) {
		return
	}
	err := fmt.Errorf("host %x has a group %d that started with other members, as cluster %x: GroupConfig.Members "+
		"are the initial members, even if others were added since", uint64(from), idOf(target), target)
	if r.group.Status().LastIndex > 0 {
		h.hosts.config.Logger.Warn("two groups have the same ID", "group", idOf(target), "error", err)
		return
	}
	r.group.Fail(err)
}
