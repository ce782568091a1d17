package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/raft"
)

func (h *Host) Groups() []GroupID {
	h.awaitGroups(context.Background())
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Sorted(maps.Keys(h.numbers))
}

var ErrNoGroup = errors.New("balsa: this host has no such group")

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
	h.hosts.backups.remove(number)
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
		return host.ErrClosed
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
	if err := leaving.Err(); !errors.Is(err, host.ErrClosed) {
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
