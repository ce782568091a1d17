package host

import (
	"slices"
	"sync"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// registry is the table of the host's groups, for lookups by callers and by the transport's goroutines. The shard has
// its own list of the groups that it steps.
type registry struct {
	// trimming is held while the preparer writes the logs of groups that are not joined, so that none of them is
	// claimed meanwhile. It is locked before mu.
	trimming sync.RWMutex

	mu     sync.RWMutex
	byID   map[raft.GroupID]*Group // nil: the group is being joined, is leaving, or is being removed
	order  []*Group                // the joined groups, in join order
	closed bool

	leaving []*Leaving
	epoch   uint64 // greater than the request IDs of all groups that have left

	// running is set once the shard may be stepped. New groups then reach it through its inbox.
	running bool
	joining sync.WaitGroup // calls of Join in progress
}

func newRegistry() *registry {
	return &registry{byID: map[raft.GroupID]*Group{}}
}

// claim reserves an ID for a group that is about to be joined or removed. The caller must then call add or release.
func (d *registry) claim(id raft.GroupID) error {
	d.trimming.RLock()
	defer d.trimming.RUnlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return ErrClosed
	}
	if _, taken := d.byID[id]; taken {
		return errorf("%w: group %d", ErrJoined, datadir.PublicID(id))
	}
	d.byID[id] = nil
	d.joining.Add(1)
	return nil
}

// add registers a group under its claimed ID, and passes it to the shard.
func (d *registry) add(joined *shardGroup, s shardHandle) {
	g := joined.shared
	defer d.joining.Done()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.running {
		// Before any lookup can find the group, so that this is the shard's first input for it.
		s.inbox.Put(input{kind: inputJoined, group: g, joined: joined}, 0, 0)
	} else {
		s.adopt(joined)
	}
	d.byID[g.id] = g
	d.order = append(d.order, g)
}

// release frees a claimed ID that has no group.
func (d *registry) release(id raft.GroupID) {
	defer d.joining.Done()
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.byID, id)
}

// run records that the shard may be stepped from now on.
func (d *registry) run() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.running = true
}

// close rejects further joins, and waits for those in progress.
func (d *registry) close() {
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	d.joining.Wait()
}

// err returns ErrClosed once close has been called.
func (d *registry) err() error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if d.closed {
		return ErrClosed
	}
	return nil
}

// find returns a group, or nil.
func (d *registry) find(id raft.GroupID) *Group {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.byID[id]
}

// isClaimed reports whether a group is joined, or is being joined, is leaving, or is being removed.
func (d *registry) isClaimed(id raft.GroupID) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	_, claimed := d.byID[id]
	return claimed
}

// first returns the earliest joined group that has not left, or nil.
func (d *registry) first() *Group {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if len(d.order) == 0 {
		return nil
	}
	return d.order[0]
}

// all returns the groups in join order. The slice is immutable.
func (d *registry) all() []*Group {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return slices.Clip(d.order)
}

// Group returns the group with an id, or nil if this host has not joined it.
func (h *Host) Group(id raft.GroupID) *Group { return h.registry.find(id) }

// Groups returns the groups that this host has joined, in join order.
func (h *Host) Groups() []*Group { return slices.Clone(h.registry.all()) }

// Stored returns the groups that have entries or a snapshot in the data directory, in ascending order. With
// Config.KeepInitialMembers it includes those that were only joined. If the WAL cannot be read, the host stops.
func (h *Host) Stored() []raft.GroupID {
	ids, err := directory.StoredGroups(h.log, h.snapshots)
	h.checkLog(err)
	ids = append(ids, h.repairs.PendingGroups()...)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Inspect reports what the data directory holds for a group: entries or a snapshot; initial members from an earlier
// Join (see Config.KeepInitialMembers); and a tombstone that shows that Remove has deleted entries.
func (h *Host) Inspect(id raft.GroupID) (entries, initialMembers, removed bool, err error) {
	stored, _, err := directory.ReadInitialMembers(h.log, id)
	var r directory.Tombstone
	if err == nil {
		r, err = h.repairs.Tombstone(id)
	}
	h.checkLog(err)
	return h.hasEntries(id), len(stored.Members) > 0, r.LastIndex > 0 && !r.Repair, err
}

// hasEntries reports whether the data directory has entries or a snapshot of a group.
func (h *Host) hasEntries(id raft.GroupID) bool {
	last, _ := h.snapshots.End(id)
	return last > 0 || h.log.Group(id).LastIndex > 0 || h.repairs.IsPending(id)
}

// leave hides a group from lookups. Its ID stays reserved until it has left.
func (d *registry) leave(l *Leaving) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.byID[l.group.id] = nil
	d.order = slices.DeleteFunc(slices.Clone(d.order), func(g *Group) bool { return g == l.group })
	d.leaving = append(d.leaving, l)
}

// left frees the ID of a group for which no part has any work left.
func (d *registry) left(g *Group) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := g.leaving.Load()
	i := slices.Index(d.leaving, l)
	if i < 0 {
		return // the host has stopped
	}
	d.leaving = slices.Delete(d.leaving, i, i+1)
	delete(d.byID, g.id)
	d.epoch = max(d.epoch, l.nextEpoch)
	l.complete(nil)
}

// failLeaving fails the pending calls of Leave, because the host has stopped.
func (d *registry) failLeaving(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range d.leaving {
		l.complete(err)
	}
	d.leaving = nil
}

// epochAfter returns the epoch for a Join: a later one than the host's if the group may have been joined before.
func (d *registry) epochAfter(epoch uint64) uint64 {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return max(epoch, d.epoch)
}

// interrupted returns an error if a group has stopped, or is leaving.
func (h *Host) interrupted(id raft.GroupID) error {
	if g := h.Group(id); g != nil {
		return g.Err()
	}
	return ErrLeft
}
