package host

import (
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// Status is the state of a group. The shard refreshes it at least once per tick.
type Status struct {
	raft.Status
	LeaderChanges uint64 // since the start, as this member saw them
	Pending       int    // proposals pending on this member
	Reads         int    // reads pending on this member, including some abandoned ones
	Sessions      int    // size of the session table
	LacksState    bool   // the state machine has lost its state, and waits for a snapshot
	SnapshotBytes int64  // size of the last snapshot that was written or restored since the start; or zero
	Outcomes      Outcomes
	// Divergence describes a mismatch with another member's digests that no majority has decided, or is nil.
	Divergence error
	// Problems that do not stop the member, if Config.Notify is set: see NoticeDisk and NoticeLag.
	Disk, Lag error
	// Hold is why this member does not bootstrap the group yet, or nil.
	Hold error

	Repair      error  // see NoticeRepair
	Corruptions uint64 // corrupt files that the host has found since the start
}

// Status returns the group's state.
func (g *Group) Status() Status {
	g.mu.Lock()
	pending, outcomes := len(g.waiting), g.outcomes
	g.mu.Unlock()
	g.statusMu.Lock()
	defer g.statusMu.Unlock()
	core := g.status
	core.Peers = slices.Clone(core.Peers) // the shard reuses the slice
	return Status{
		Status: core, LeaderChanges: g.leaderChanges, Pending: pending, Reads: int(g.readsWaiting.Load()),
		Sessions: int(g.sessionCount.Load()), LacksState: g.recovery.stateLost.Load(),
		Divergence:    valueOf(g.digests.unresolved.Load()),
		SnapshotBytes: g.snapshots.size.Load(), Outcomes: outcomes,
		Disk: valueOf(g.diskError()), Lag: g.lagError(), Hold: valueOf(g.hold.Load()),
		Repair: g.repairError(), Corruptions: g.host.repairs.Found(),
	}
}

// Configuration returns the configuration in force. It must not be changed.
func (g *Group) Configuration() raft.ConfigurationAt { return *g.configuration.Load() }

// Outcomes counts proposals that were made on this member since the start, by their outcome.
type Outcomes struct{ Applied, Refused, Unknown uint64 }

// count records the outcome of one proposal.
func (o *Outcomes) count(err error) {
	switch {
	case err == nil, errors.Is(err, ErrResultUnavailable): // it was applied
		o.Applied++
	case errors.Is(err, ErrUnknownOutcome):
		o.Unknown++
	default:
		o.Refused++
	}
}

// countRejected counts a proposal that was rejected at once.
func (g *Group) countRejected() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.outcomes.Refused++
}
