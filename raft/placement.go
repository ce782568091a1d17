package raft

import "cmp"

// Leader placement: not in the thesis. Any voter may be elected, because preferring one would prolong an outage. The
// leader then transfers leadership if another voter is known to do better. This file has the policy, which is a pure
// function. placement_tick.go gathers its input, and carries out its decision. See ADR 35.

// Health is how well a server works, as its host has measured. It affects which voter leads, and which members a
// membership change may rely on, but never safety.
type Health struct {
	// ID is this server, or a peer.
	ID NodeID
	// Degraded: it is much slower than the other voters. Stalled: some of its work is an election timeout old.
	Degraded, Stalled bool
	// Unfit: it would probably not stay the leader, so it is chosen only for an urgent reason.
	Unfit bool
	// Reach is the number of voters that it can exchange messages with, itself included. Zero means that nothing is
	// known about the server.
	Reach int
	// Distance is the round trip from it to the nearest quorum, or zero if that is unknown.
	Distance Nanos
	// Pinned: an operator has chosen the leader of its term, so distance is no reason for a transfer.
	Pinned bool
}

// reason is why leadership should move. The most urgent comes first.
type reason uint8

const (
	noReason     reason = iota
	diskStalled         // a quorum persists entries that the leader cannot
	degraded            // the leader is much slower than the others
	outOfReach          // another voter reaches more voters
	cannotCommit        // the leader's disk is stalled, and another voter may reach a quorum without it
	outranked           // another voter has a higher priority
	distant             // another voter's quorum is much nearer
	reasons
)

// situation is what a leader knows about itself when it decides whether another voter should lead: the input of
// chooseLeader, besides the candidates. Raft.situation computes it.
type situation struct {
	Health
	priority uint8

	isStalled     bool // its oldest save has exceeded the stall timeout
	isLongStalled bool // by far
	quorumIsQuick bool // a quorum could persist its votes soon; otherwise a transfer would leave no leader
	mayBeCutOff   bool // a quorum would be quick if the voters that do not respond were
	mayYield      bool // the backoff after transfers for reach has passed
	mayOptimize   bool // the backoff after transfers for priority or distance has passed
	mayFallBack   bool // to an unfit voter: see Raft.mayFallBack
}

// candidate is what a leader knows about a voter that could take over.
type candidate struct {
	Health
	priority uint8
	match    Index

	isQuick     bool // its disk is much faster than the leader's stalled one, or else not stalled
	lags        bool // in applying
	isSteady    bool // it has all committed entries, and has been healthy and caught up for a while
	reachesMore bool // than the leader, for an election timeout
	hasFailed   bool // to take over in the last attempt
}

// chooseLeader returns the voter that should lead instead, or zero.
func chooseLeader(s situation, candidates []candidate) (NodeID, reason) {
	for why := diskStalled; why < reasons; why++ {
		var best *candidate
		for i := range candidates {
			c := &candidates[i]
			if why.holds(&s, c) && (best == nil || c.isBetterThan(best)) {
				best = c
			}
		}
		if best != nil {
			return best.ID, why
		}
	}
	return 0, noReason
}

// holds reports whether the reason justifies a transfer to c.
func (why reason) holds(s *situation, c *candidate) bool {
	if why == cannotCommit {
		isKnownNoBetter := c.Reach > 0 && c.Reach <= s.Reach
		return s.isLongStalled && s.mayBeCutOff && c.isQuick && !isKnownNoBetter
	}
	//mutant:false 1 transfer-without-a-quorum-of-disks
	if !s.quorumIsQuick || !c.isQuick {
		return false
	}
	// Leadership would come back from a voter that is worse for a more urgent reason.
	isNoWorse := c.isHealthy() && !c.Unfit && (c.Reach == 0 || c.Reach >= s.Reach)
	switch why {
	case diskStalled:
		return s.isStalled
	case degraded:
		// Slowness may be caused by leading. Once all voters have shown that, another transfer does not help.
		isWorthIt := s.mayFallBack || s.Pinned || !c.Unfit
		return s.Degraded && isWorthIt && c.Reach > 0 && c.isHealthy()
	case outOfReach:
		return c.reachesMore && s.mayYield && c.isHealthy()
	case outranked:
		return s.mayOptimize && c.isSteady && isNoWorse && c.priority > s.priority
	}
	return s.mayOptimize && c.isSteady && isNoWorse && c.priority == s.priority && s.isFarFrom(c)
}

// distanceGainMin is the shortest gain in a round trip that is worth an election.
const distanceGainMin Nanos = 10_000_000

func (s *situation) isFarFrom(c *candidate) bool {
	//mutant:true 1 operator-transfer-undone-for-distance
	return !s.Pinned && c.Distance > 0 && s.Distance > 2*c.Distance+distanceGainMin
}

func (c *candidate) isHealthy() bool { return !c.Degraded && !c.Stalled && !c.lags }

func (c *candidate) isBetterThan(d *candidate) bool {
	switch {
	case c.isHealthy() != d.isHealthy():
		return c.isHealthy()
	case c.hasFailed != d.hasFailed:
		return d.hasFailed
	case c.Unfit != d.Unfit:
		return d.Unfit
	}
	return cmp.Or(
		cmp.Compare(c.Reach, d.Reach), cmp.Compare(c.priority, d.priority), cmp.Compare(d.Distance, c.Distance),
		cmp.Compare(c.match, d.match),
	) > 0
}
