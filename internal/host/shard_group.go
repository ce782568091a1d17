package host

import (
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/revert"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/recording"
	"github.com/balsa-raft/balsa/raft"
)

// shardGroup owns a group's Raft core. Only the shard calls its methods, once Join has passed it on.
type shardGroup struct {
	id     raft.GroupID
	host   *Host
	shard  *Shard // nil during Join
	shared *Group

	raft       recording.Core
	quiescence quiescence
	pipeline   pipeline
	active     bool // has had input since its effects were last dispatched
	isHeld     bool // see shard_hold.go

	// Proposals that have not been submitted to the core yet.
	held         []*Proposal // not passed to the core yet
	heldBytes    int
	heldFenced   bool            // some may have a LeaderTerm
	ordered      int             // how many of them may have an Order
	passes       uint64          // calls of deferOutOfOrder that have examined them
	batcher      batcher         // proposals forwarded by other members
	rejectedTerm raft.Term       // the leader of this term has rejected proposals: they wait for a later term
	pausedTerm   raft.Term       // the leader of this term is transferring leadership: they await a later term or tick
	retryNow     bool            // the core has rejected some that may be retried immediately
	batch        []raft.Proposal // scratch
	uncommitted  int64           // the core's uncommitted bytes, as counted in Host.uncommitted

	logObserver *logObserver // may be nil

	// Other pending calls.
	readers readers
	waiters []waiter // may include some that have completed since the last tick

	// Whether this member was removed: see checkRemoval.
	committed       raft.ConfigurationAt // the last configuration that was applied
	wasMember       bool                 // this member was in some configuration that was applied
	peers           []raft.Member        // other members, as reported to the transport for this group
	silentTicks     int                  // ticks since a leader was last heard from, or since removalReporter was set
	removalReporter raft.NodeID          // a member that has since reported that this server is not a member; or zero

	report     raft.MachineReport // the last report to the core about the state machine
	stateTicks int                // since the last request for lost state

	savedFirst raft.Index // First of the last Save
	persisted  uint64     // Seq of the last durable Save
	restores   pendingRestores
	reverts    revert.Group
	first      firstElection
	fetch      fetch
	served     []servedFetch // the latest requests of other members
	rejoin     unsafeRejoin
	digests    digestCheck
	schedule   snapshotSchedule
	lag        lag
	health     *healthCheck // nil without Config.AutoTransfer

	applied      raft.Index
	tracedCommit raft.Index    // the last commit index reported to the Tracer
	timers       leaderTimers  // the latencies that a leader measures for the Meter
	notified     notifiedState // the state last reported to Config.Notify

	nextLookupRound uint64 // Shard.ticks: see tickLookups
}

// publish makes the core's state visible to others.
func (g *shardGroup) publish() {
	g.countUncommitted()
	g.shared.readsHeld.Store(len(g.readers.held) > 0 && len(g.readers.requests) > 0 && g.pipeline.depth == 1)
	g.shared.takesPart.Store(g.raft.TakesPart())
	g.shared.statusMu.Lock()
	defer g.shared.statusMu.Unlock()
	s, leader := &g.shared.status, g.shared.status.Leader
	g.raft.Renew(s)
	if s.Leader != leader && s.Leader != 0 {
		g.shared.leaderChanges++
	}
	g.shared.leader.Store(uint64(s.Leader))
	g.shared.term.Store(uint64(s.Term))
	if g.host.config.Meter != nil && g.shard != nil {
		g.measure(s)
	}
}

// fail stops the group because of err.
func (g *shardGroup) fail(err error) {
	if g.shared.Err() != nil {
		return
	}
	if errors.Is(err, ErrRemoved) {
		err = datadir.MarkFailed(err)
		g.host.discovery.Dropped(g.id)
		g.host.logger.Info("group stopped", "group", uint64(g.id), "cause", err)
	} else {
		err = errorf("%w: %w", ErrFailed, directory.MarkCorrupt(err))
		g.host.logger.Error("group stopped", "group", uint64(g.id), "error", err)
	}
	g.endHold() // or the errors of its calls would give that as their cause
	g.shared.stop(err)
	g.failCalls(err)
	g.shard.stopped(g)
	g.shared.mu.Lock()
	g.shared.failed = true
	f := g.shared.onStop
	g.shared.mu.Unlock()
	if f != nil {
		f(err)
	}
}

// failCalls fails all pending calls, except proposals, which stop has failed already.
func (g *shardGroup) failCalls(err error) {
	g.failReads(err)
	g.failWaiters(err)
	g.raft.EndTapes(err)
}

// connect gives the transport the peers of the groups that were joined before it existed.
func (s *Shard) connect() {
	for _, g := range s.groups {
		g.peers = nil
		s.followMembers(g, g.shared.configuration.Load().Members)
	}
}

// adopt takes over a group from Join.
func (s *Shard) adopt(g *shardGroup) {
	g.shard = s
	g.startHold()
	if s.host.config.AutoTransfer {
		g.health = newHealthCheck(g)
	}
	s.groups = append(s.groups, g)
	s.byHandle[g.shared] = g
}

// joined starts a group that was joined while the host is running.
func (s *Shard) joined(g *shardGroup) {
	if err := s.host.Err(); err != nil { // the other groups were notified already
		g.fail(err)
		return
	}
	s.followMembers(g, g.shared.configuration.Load().Members)
	g.recheck() // the group may know another incarnation of a peer, or none
}

// leave stops a group. Called by the shard, which does nothing for the group from then on.
func (s *Shard) leave(g *shardGroup) {
	g.shared.stop(ErrLeft)
	g.failCalls(ErrLeft)
	s.host.uncommitted.used.Add(-g.uncommitted)
	s.stopped(g)
	s.groups = slices.DeleteFunc(s.groups, func(o *shardGroup) bool { return o == g })
	delete(s.byHandle, g.shared)
	s.followMembers(g, nil)
	g.shared.leaving.Load().nextEpoch = g.raft.NextEpoch()
	s.host.receiver.Barrier(g.shared.receiving)
}

// stopGroups stops all groups. It is called after the shard's last step.
func (s *Shard) stopGroups() {
	// The shard's list may still include a group that is leaving, and miss one that was just joined.
	for _, g := range s.groups {
		g.shared.stop(ErrClosed)
	}
	for _, g := range s.host.registry.all() {
		g.stop(ErrClosed)
	}
}
