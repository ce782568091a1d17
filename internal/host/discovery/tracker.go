package discovery

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// Local is the tracker's view of its own host. The tracker holds no lock while it calls these methods.
type Local interface {
	// Stored returns the groups in the data directory.
	Stored() []raft.GroupID
	// IsClaimed reports whether a group is running, or is being started, stopped or removed.
	IsClaimed(raft.GroupID) bool
	// RemovedAt returns the last index of a group whose entries were removed, or zero.
	RemovedAt(raft.GroupID) raft.Index
	// HasReplaced reports whether the data directory shows that it has replaced a lost one.
	HasReplaced() bool
}

// Tracker tracks the groups that one host has not started. Sweep and Step must not be called concurrently. The other
// methods are safe for concurrent use, and do not block.
type Tracker struct {
	// Hosts is the group of all hosts. Only the simulator changes it, before it joins a group.
	Hosts raft.GroupID

	local  Local
	logger *slog.Logger

	// Owned by the caller of Sweep and Step.
	loaded      bool           // the stored groups are candidates
	hasReplaced func() bool    // the cached result of Local.HasReplaced, which reads a record of every group
	sweeps      []sweep        // incomplete ones
	found       []raft.GroupID // reported since the last Step
	checked     uint64         // the public ID after which the checks continue
	warnAt      time.Duration  // no warning is logged earlier

	mu       sync.Mutex
	pending  map[uint64]*candidate // by public ID, so that only one group with an ID is reported
	started  map[uint64]bool       // by public ID: started by this process, and not removed or dropped since
	declined map[raft.GroupID]bool // removed, and no tombstone shows it
}

// candidate is a group that may list this host, and is not started.
type candidate struct {
	group raft.GroupID
	from  raft.NodeID   // the last host that sent a message for it, or listed it; zero if none has
	heard bool          // a message has arrived since the last check
	due   time.Duration // of the next check; zero until Step has seen it

	reported   bool // another host has confirmed it
	reportedAt time.Duration
	addedAgain bool // it was reported although it has a tombstone
}

// candidatesMax bounds the candidates that messages create. A further group becomes one with a later message.
const candidatesMax = 1 << 16

// Init prepares the tracker of a host that is being opened.
func (t *Tracker) Init(hosts raft.GroupID, local Local, logger *slog.Logger) {
	t.Hosts, t.local, t.logger = hosts, local, logger
	t.hasReplaced = sync.OnceValue(local.HasReplaced)
	t.pending, t.started, t.declined = map[uint64]*candidate{}, map[uint64]bool{}, map[raft.GroupID]bool{}
}

// Heard records a message for a group that is not running here.
func (t *Tracker) Heard(from raft.NodeID, group raft.GroupID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.pending) >= candidatesMax && t.pending[datadir.PublicID(group)] == nil {
		return
	}
	if c := t.candidate(group); c != nil {
		c.from, c.heard = from, true
	}
}

// candidate returns a group's entry, and adds it if needed. It returns nil for a group that must not be reported. It is
// called with mu held.
func (t *Tracker) candidate(group raft.GroupID) *candidate {
	id := datadir.PublicID(group)
	if id == 0 || group == t.Hosts || t.started[id] || t.declined[group] {
		return nil
	}
	if t.pending[id] == nil {
		t.pending[id] = &candidate{group: group}
	}
	if c := t.pending[id]; c.group == group {
		return c
	}
	return nil
}

// Started records that the application has started a group.
func (t *Tracker) Started(group raft.GroupID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.started[datadir.PublicID(group)] = true
	delete(t.pending, datadir.PublicID(group))
	delete(t.declined, group)
}

// Dropped records that a group has stopped here because it no longer lists this host. It may add the host again.
func (t *Tracker) Dropped(group raft.GroupID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.started, datadir.PublicID(group))
}

// Removed records that the application has removed a group.
func (t *Tracker) Removed(group raft.GroupID) {
	hasTombstone := t.local.RemovedAt(group) > 0
	t.mu.Lock()
	defer t.mu.Unlock()
	id := datadir.PublicID(group)
	// A tombstone that did not prevent a report would not prevent the next one either.
	if c := t.pending[id]; !hasTombstone || c != nil && c.group == group && c.addedAgain {
		t.declined[group] = true
	}
	delete(t.started, id)
	delete(t.pending, id)
}

// Find returns the reported group with a public ID, or zero. It includes a group that is being started.
func (t *Tracker) Find(id uint64) raft.GroupID {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.pending[id]; c != nil && c.reported {
		return c.group
	}
	return 0
}

// IsNotStarted reports whether NotStarted has the group.
func (t *Tracker) IsNotStarted(group raft.GroupID) bool {
	return t.Find(datadir.PublicID(group)) == group && !t.local.IsClaimed(group)
}

// NotStarted returns the groups that list this host and are not started, by ascending public ID.
func (t *Tracker) NotStarted() []raft.GroupID {
	return t.unclaimed(func(c *candidate) bool { return c.reported })
}

// unclaimed returns the candidates that satisfy a condition and are not being started, by ascending public ID. It calls
// match with mu held.
func (t *Tracker) unclaimed(match func(*candidate) bool) (groups []raft.GroupID) {
	t.mu.Lock()
	for _, c := range t.pending {
		if match(c) {
			groups = append(groups, c.group)
		}
	}
	t.mu.Unlock()
	slices.SortFunc(groups, func(a, b raft.GroupID) int {
		return cmp.Compare(datadir.PublicID(a), datadir.PublicID(b))
	})
	return slices.DeleteFunc(groups, t.local.IsClaimed)
}
