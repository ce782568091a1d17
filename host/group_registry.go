package host

import (
	"slices"
	"sync"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// registry is the list of the host's groups, for all who look for one: the transport's goroutines, and callers. The
// shard has a list of its own, of the groups that it steps.
type registry struct {
	// trimming is held while the preparer writes the logs of groups that are not joined, so that none of them is
	// claimed meanwhile. It is locked before mu.
	trimming sync.RWMutex

	mu     sync.RWMutex
	byID   map[raft.GroupID]*Group // nil: the group is being joined, is leaving, or is being removed
	order  []*Group                // those that can be found, in the order in which they were joined
	closed bool

	leaving []*Leaving
	epoch   uint64                // is after the request numbers of all groups that have left
	removed map[raft.GroupID]bool // groups that were removed from this host: whether they were joined again since

	// running: the shard may be stepped already, so a group is handed to it by its inbox.
	running bool
	joining sync.WaitGroup // calls of Join in progress
}

func newRegistry() *registry {
	return &registry{byID: map[raft.GroupID]*Group{}, removed: map[raft.GroupID]bool{}}
}

// claim reserves an id for a group that is about to be joined or removed. Enter or giveUp must follow.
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

// enter makes a group known under the id that was claimed for it.
func (d *registry) enter(g *Group, s *Shard) {
	defer d.joining.Done()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.running {
		// Before anybody can find the group: so the shard hears of the group before it gets anything else for it.
		s.inbox.Put(input{kind: inputJoined, group: g}, 0, 0)
	} else {
		s.groups = append(s.groups, g)
	}
	d.byID[g.id] = g
	d.order = append(d.order, g)
}

// giveUp frees an id whose group could not be joined.
func (d *registry) giveUp(id raft.GroupID) {
	defer d.joining.Done()
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.byID, id)
}

// run says that the shard may be stepped from now on.
func (d *registry) run() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.running = true
}

// close lets no group be joined any more, and waits for those that are being joined.
func (d *registry) close() {
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	d.joining.Wait()
}

// err returns ErrClosed from the call of close on.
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

// first returns the group that was joined first, of those that have not left; nil if there is none.
func (d *registry) first() *Group {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if len(d.order) == 0 {
		return nil
	}
	return d.order[0]
}

// all returns the groups in the order in which they were joined. The slice is immutable.
func (d *registry) all() []*Group {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return slices.Clip(d.order)
}

// Group returns the group with an id, or nil if this host has not joined it.
func (h *Host) Group(id raft.GroupID) *Group { return h.registry.find(id) }

// Groups returns the groups that this host has joined, in the order in which it has joined them.
func (h *Host) Groups() []*Group { return slices.Clone(h.registry.all()) }

// Stored returns the groups of which the data directory has entries or a snapshot, ascending. With Config.KeepFounders
// it also has those that were only joined. If the WAL cannot be read, the host stops.
func (h *Host) Stored() []raft.GroupID {
	ids, err := directory.StoredGroups(h.log, h.snapshots)
	h.checkLog(err)
	ids = append(ids, h.repairs.pendingGroups()...)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Inspect reports what the data directory has of a group: entries or a snapshot; initial members from an earlier Join
// (see Config.KeepFounders); and the note that Remove has deleted entries of it.
func (h *Host) Inspect(id raft.GroupID) (entries, founders, removed bool, err error) {
	kept, _, err := directory.KeptFounders(h.log, id)
	var r directory.Tombstone
	if rejoined, was := h.registry.wasRemoved(id); was && err == nil {
		name := directory.RemovedName(id)
		if rejoined {
			name = directory.RejoinedName(id)
		}
		r, err = directory.ReadTombstone(h.config.FS, h.removedDir(), name)
	}
	h.checkLog(err)
	return h.hasEntries(id), len(kept.Members) > 0, r.LastIndex > 0 && !r.Repair, err
}

// hasEntries reports whether the data directory has entries or a snapshot of a group.
func (h *Host) hasEntries(id raft.GroupID) bool {
	last, _ := h.snapshots.End(id)
	return last > 0 || h.log.Group(id).LastIndex > 0 || h.repairs.isPending(id)
}
