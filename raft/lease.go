package raft

import "github.com/balsa-raft/balsa/internal/base/must"

// Leader leases: §6.4.1. A server that hears from a leader promises not to vote for another server for a while. A
// leader with promises from a quorum knows that no other server can be elected, and serves reads without a round trip.
// "Leases" in the package documentation has the safety argument.

// Nanos is a time or a duration on this server's own clock, in nanoseconds. Times have an arbitrary, fixed origin.
type Nanos uint64

// lease is a server's lease state: its own promise and, on a leader, the recent heartbeat rounds.
type lease struct {
	now        Nanos // the last time that Clock reported
	clockKnown bool  // Clock has been called

	promised Nanos // this server grants no votes until then; survives term and role changes

	// On leaders.
	rounds       []roundStart // younger than Config.Lease, oldest first
	timeoutNowAt Index        // the last log index when the last TimeoutNow of this term was sent
}

// roundStart is the start time of round seq, taken before its first request was sent.
type roundStart struct {
	seq uint64
	at  Nanos
}

// Clock reports the host's current time, which must be monotonic. The host collects a batch of inputs, reads its clock,
// calls Clock, and then passes in the inputs and carries out their effects. So the inputs arrived before that time, and
// the effects go out after it. Without Config.Promise no call is needed, but a peer that catches up may then fill its
// link.
func (r *Raft) Clock(now Nanos) {
	l := &r.lease
	must.Be2(now >= l.now, "the clock is monotonic: %d <= %d", uint64(l.now), uint64(now))
	if !l.clockKnown {
		// The last promise before the restart was made before now.
		l.clockKnown, l.promised = true, now+r.config.Promised
	}
	l.now = now
}

// Slept reports that the clock may have been paused for an unknown time, as it is while a host is suspended. Call it
// after Clock.
func (r *Raft) Slept() { r.revokeLease() }

// hasPromised reports whether an unexpired promise forbids this server to vote, even for itself.
func (r *Raft) hasPromised() bool {
	l := &r.lease
	//mutant:false 2 promise-ignored-without-a-clock
	return l.now < l.promised || !l.clockKnown && r.config.Promised > 0
}

// promise extends this server's promise to the current leader not to vote for another server.
func (r *Raft) promise() {
	if r.config.Promise > 0 {
		must.Be(r.lease.clockKnown, "the host has called Clock, which Config.Promise requires")
		r.lease.promised = max(r.lease.promised, r.lease.now+r.config.Promise)
	}
}

// awaitPromise postpones the election of a server that a promise binds. The delay is short and randomized, so that
// servers do not all campaign at once when their promises expire.
func (r *Raft) awaitPromise() {
	r.electionTimeout = r.electionElapsed + 1 + r.config.Rand.IntN(r.config.HeartbeatTicks)
}

// holdsLease reports whether two things are certain: no other server was elected before the time that Clock reported
// last, and commitIndex includes everything that was acknowledged by then. It is called on leaders.
func (r *Raft) holdsLease() bool {
	l := &r.lease
	switch {
	//mutant:false 2 lease-during-a-transfer
	case r.config.Lease == 0 || r.transfer.to != 0:
		return false
	//mutant:false lease-before-first-commit
	case !r.hasCommittedInTerm():
		return false // earlier leaders may have committed more than this one knows
	//mutant:boundary lease-survives-a-transfer
	//mutant:replace r.commitIndex r.disk.index lease-resumes-before-the-commit
	case r.commitIndex <= l.timeoutNowAt:
		// A transfer target may campaign late, and promises do not bind its voters. It is certain to lose only once an
		// entry is committed that was not in the log when TimeoutNow was sent.
		return false
	}
	//mutant:true lease-without-a-quorum
	return r.members.quorum.has(func(id NodeID) bool { return id == r.config.ID || l.now < r.peer(id).promised })
}

// startLeaseRound starts a round whose responses extend the lease.
func (r *Raft) startLeaseRound() {
	if r.config.Lease == 0 {
		return
	}
	l := &r.lease
	old := 0
	for old < len(l.rounds) && l.rounds[old].at+r.config.Lease <= l.now {
		old++
	}
	//mutant:skip lease-round-reuses-a-number
	r.reads.round++
	l.rounds = append(l.rounds[:copy(l.rounds, l.rounds[old:])], roundStart{r.reads.round, l.now})
}

// countPromise records p's promise, which started when p received the round that its response echoes. The leader
// measures it from the start of the round, the only earlier moment that its own clock knows.
func (r *Raft) countPromise(p *peer, m AppendEntriesReply) {
	//mutant:false 2 shorter-promise-counted
	if r.config.Lease == 0 || m.Promise < r.config.Promise {
		return
	}
	for _, round := range r.lease.rounds {
		//mutant:true lease-extended-by-an-earlier-round
		if round.seq <= m.ReadSeq {
			p.promised = max(p.promised, round.at+r.config.Lease)
		}
	}
}

// revokeLease discards all promises that this leader has received so far.
func (r *Raft) revokeLease() {
	//mutant:skip revoked-lease-keeps-its-rounds
	r.lease.rounds = nil
	for _, p := range r.peers {
		//mutant:skip revoked-lease-keeps-its-promises
		p.promised = 0
	}
}
