package raft

import "slices"

// The input and the output of the policy in placement.go.

const (
	// preferTimeouts is the minimum number of election timeouts for which a leader stays before it transfers for
	// priority or distance, and for which the target must have kept up.
	preferTimeouts = 3
	// The doublings bound exponential backoffs. A voter that cannot win an election, or that has the same problem once
	// it leads, must not be asked repeatedly.
	preferDoublings, stallDoublings = 5, 3
	// longStallFactor multiplies the stall timeout if the leader has not seen the others commit without it.
	longStallFactor = 10
	// quickFactor is how many times faster than a stalled disk another one must be.
	quickFactor = 4
)

// placement is a leader's state for the policy.
type placement struct {
	health    Health
	failures  int    // transfers in this term, all of which have failed if the server still leads
	failedFor reason // a more urgent reason does not wait for retryAt
	retryAt   uint64 // Raft.ticks

	healthyFor, longestHealthy uint64 // ticks in a row in which this leader was neither degraded nor stalled
}

// peerPlacement is a leader's state for the policy about one peer. Times are Raft.ticks.
type peerPlacement struct {
	health      Health
	reachesMore int // for how many ticks its reach has exceeded the leader's

	// How long the peer takes to persist entries. One index is timed at a time.
	awaited     Index
	since, took uint64
}

// ReportHealth gives a leader the health of itself or of a peer, until the next report or the end of its term. Without
// reports, leadership moves only for a stalled disk or a higher priority.
func (r *Raft) ReportHealth(h Health) {
	p := r.peer(h.ID)
	switch {
	case p != nil:
		p.placement.health = h
	case r.role == Leader && h.ID == r.config.ID:
		r.placement.health = h
	}
}

// tickPlacement transfers leadership if the policy says so. It is called on leaders.
func (r *Raft) tickPlacement() {
	r.placement.observeSelf()
	for _, p := range r.peers {
		r.observePeer(p)
	}
	if r.transfer.to != 0 || !r.mayHaveReason() {
		return
	}
	candidates := make([]candidate, 0, 8)
	for _, p := range r.peers {
		if r.mayLead(p) {
			candidates = append(candidates, r.candidate(p))
		}
	}
	to, why := chooseLeader(r.situation(), candidates)
	isBackingOff := r.ticks < r.placement.retryAt && why >= r.placement.failedFor
	if to == 0 || isBackingOff {
		return
	}
	r.recordAttempt(why, r.peer(to))
	// There is one target. If all disks have stalled since the last entry, each target falls silent while it tries to
	// persist its term, and a second one would cost this leader its quorum.
	r.startTransfer(r.peer(to), transfer{awaitsCommit: why != cannotCommit})
}

// mayHaveReason spares a host with thousands of groups the policy's cost at each tick.
func (r *Raft) mayHaveReason() bool {
	hasPriority := func(m Member) bool { return m.Priority > 0 }
	return r.stalled() || r.placement.health.Reach > 0 || slices.ContainsFunc(r.members.inForce().Members, hasPriority)
}

func (r *Raft) recordAttempt(why reason, to *peer) {
	switch why {
	case diskStalled, cannotCommit:
		r.stalls.record(r.ticks)
	case degraded:
		if to.placement.health.Unfit && !r.hasNewStall() {
			r.fallbacks.record(r.ticks)
		}
	case outOfReach:
		r.yields.record(r.ticks)
	case outranked, distant:
		r.preference.record(r.ticks)
	}
	// A failed transfer blocks proposals for an election timeout. Let them run at least as long before the next one.
	if why < r.placement.failedFor {
		r.placement.failures = 0
	}
	r.placement.failures, r.placement.failedFor = r.placement.failures+1, why
	r.placement.retryAt = r.ticks + uint64(r.config.ElectionTicks)<<min(r.placement.failures, stallDoublings)
}

func (s *placement) observeSelf() {
	s.healthyFor++
	if s.health.Degraded || s.health.Stalled {
		s.healthyFor = 0
	}
	s.longestHealthy = max(s.longestHealthy, s.healthyFor)
}

// mayFallBack reports whether a degraded leader may choose an unfit voter. Slowness that is caused by leading shows
// soon after each election, and would move leadership forever.
func (r *Raft) mayFallBack() bool {
	timeout := uint64(r.config.ElectionTicks)
	backoff := r.fallbacks.backoff(r, timeout, preferDoublings)
	if r.placement.health.Stalled {
		return r.hasNewStall() || r.ticks-r.ledSince >= backoff-timeout
	}
	return r.placement.longestHealthy >= preferTimeouts*backoff
}

// hasNewStall reports whether this leader has stalled after it led well for a while.
func (r *Raft) hasNewStall() bool {
	return r.placement.health.Stalled && r.placement.longestHealthy >= uint64(preferTimeouts*r.config.ElectionTicks)
}

func (r *Raft) observePeer(p *peer) {
	s := &p.placement
	if p.probing || !r.isCaughtUp(p) || s.health.Degraded || s.health.Unfit {
		p.steadySince = r.ticks
	}
	s.reachesMore++
	if s.health.Reach <= r.placement.health.Reach {
		s.reachesMore = 0
	}
	if s.awaited != 0 && p.matchIndex >= s.awaited {
		s.awaited, s.since, s.took = 0, r.ticks, r.ticks-s.since
	}
	if s.awaited == 0 && p.matchIndex < r.log.last {
		s.awaited, s.since = r.log.last, r.ticks
	}
}

// isQuick reports whether a voter can be expected to persist a vote soon.
func (r *Raft) isQuick(id NodeID) bool {
	if id == r.config.ID {
		return !r.stalled()
	}
	p, timeout := r.peer(id), uint64(r.config.ElectionTicks)
	s := &p.placement
	delay, elapsed := s.took, r.ticks-s.since
	switch {
	case !r.isActive(p):
		return false
	case s.awaited != 0:
		delay = max(delay, elapsed)
	case elapsed >= preferTimeouts*timeout:
		delay = 0 // without new entries, one slow save would count forever
	}
	if r.stalled() {
		//mutant:true stalled-leader-leaves-to-equally-slow-disks
		return quickFactor*delay <= r.saveAge()
	}
	return delay < timeout
}

func (r *Raft) situation() situation {
	timeout := uint64(r.config.ElectionTicks)
	stallTimeout := r.stalls.backoff(r, timeout, stallDoublings)
	hasWaited := func(a *attempts, ticks uint64) bool { return r.ticks-max(a.last, r.ledSince) >= ticks }
	return situation{
		Health: r.placement.health, priority: r.priority(r.config.ID),
		isStalled: r.saveAge() >= stallTimeout, isLongStalled: r.saveAge() >= longStallFactor*stallTimeout,
		quorumIsQuick: r.members.quorum.has(r.isQuick),
		mayBeCutOff: r.members.quorum.has(func(id NodeID) bool {
			return id != r.config.ID && (r.isQuick(id) || !r.isActive(r.peer(id)))
		}),
		mayFallBack: r.mayFallBack(),
		mayYield:    hasWaited(&r.yields, r.yields.backoff(r, timeout, preferDoublings)),
		mayOptimize: hasWaited(&r.preference, r.preference.backoff(r, preferTimeouts*timeout, preferDoublings)),
	}
}

func (r *Raft) candidate(p *peer) candidate {
	hasKeptUp := r.ticks-p.steadySince >= uint64(preferTimeouts*r.config.ElectionTicks)
	c := candidate{
		Health: p.placement.health, priority: r.priority(p.id), match: p.matchIndex,
		isQuick: r.isQuick(p.id), lags: r.hasApplyLag(p), isSteady: hasKeptUp && p.matchIndex >= r.commitIndex,
		reachesMore: p.placement.reachesMore >= r.config.ElectionTicks, hasFailed: p.tried,
	}
	c.ID = p.id
	return c
}

func (r *Raft) priority(id NodeID) uint8 {
	m, _ := r.members.inForce().Member(id)
	return m.Priority
}
