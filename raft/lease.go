package raft

import "github.com/balsa-raft/balsa/internal/must"

// Leases: §6.4.1. A server that hears a leader promises to vote for no other server for a while. A leader with the
// promises of a majority knows that no other server can be elected, and serves reads without asking. "Leases" in
// the package documentation says why that is safe.

// Nanos is a time in nanoseconds by this server's own clock: since some fixed moment, or between two.
type Nanos uint64

// lease is a server's part in leases: the promise that it makes, and on leaders what the others have promised.
type lease struct {
	now        Nanos // the last time that Clock reported
	clockKnown bool  // Clock has been called

	promised Nanos // until then this server votes for no other; outlives terms and roles

	// On leaders.
	rounds       []roundBegun // younger than Config.Lease, oldest first
	timeoutNowAt Index        // where the log ended when the last TimeoutNow of this term was sent
}

// roundBegun says when the first request of round seq was about to be sent.
type roundBegun struct {
	seq uint64
	at  Nanos
}

// Clock reports what the host's clock shows, which never falls. The host reads its clock when it has all the inputs
// that it is about to give, and before it carries out any of their effects. It calls Clock before it gives the
// inputs. So the inputs came before that time, and the effects go out after it. Without Config.Promise no call is
// needed.
func (r *Raft) Clock(now Nanos) {
	l := &r.lease
	must.Be2(now >= l.now, "the clock does not fall from %d to %d", uint64(l.now), uint64(now))
	if !l.clockKnown {
		// The last promise before the restart was made before now.
		l.clockKnown, l.promised = true, now+r.config.Promised
	}
	l.now = now
}

// Slept reports that the clock may have stood still for a time of unknown length, as it does while a host is
// suspended. It is called after Clock.
func (r *Raft) Slept() { r.voidLease() }

// hasPromised reports whether a promise binds this server to vote for no other. It binds its vote for itself, too.
func (r *Raft) hasPromised() bool {
	l := &r.lease
	return l.now < l.promised || !l.clockKnown && r.config.Promised > 0
}

// promise makes a promise to the leader that this server hears: to vote for no other.
func (r *Raft) promise() {
	if r.config.Promise > 0 {
		must.Be(r.lease.clockKnown, "the host tells the time, since promises are made")
		r.lease.promised = max(r.lease.promised, r.lease.now+r.config.Promise)
	}
}

// awaitPromise postpones this server's own election while a promise binds it. Afterwards the election is due soon,
// but not on all servers at once.
func (r *Raft) awaitPromise() bool {
	if !r.hasPromised() {
		return false
	}
	r.electionTimeout = r.electionElapsed + 1 + r.config.Rand.IntN(r.config.HeartbeatTicks)
	return true
}

// holdsLease reports whether two things are certain: no other server was elected before the time that Clock reported
// last, and commitIndex includes everything that was acknowledged by then. It is called on leaders.
func (r *Raft) holdsLease() bool {
	l := &r.lease
	switch {
	case r.config.Lease == 0 || r.transfer.to != 0:
		return false
	case r.commitIndex < r.proposals.termFirst:
		return false // earlier leaders may have committed more than is known here
	//mutant:boundary lease-survives-a-transfer
	case r.commitIndex <= l.timeoutNowAt:
		// A server that was told to stand for election may do so late, and promises do not bind its voters. It is
		// certain to lose once an entry is committed that was not in the log when it was told.
		return false
	}
	return r.members.quorum.has(func(id NodeID) bool { return id == r.config.ID || l.now < r.peer(id).promised })
}

// beginLeaseRound starts a round whose responses extend the lease.
func (r *Raft) beginLeaseRound() {
	if r.config.Lease == 0 {
		return
	}
	l := &r.lease
	old := 0
	for old < len(l.rounds) && l.rounds[old].at+r.config.Lease <= l.now {
		old++
	}
	r.reads.round++
	l.rounds = append(l.rounds[:copy(l.rounds, l.rounds[old:])], roundBegun{r.reads.round, l.now})
}

// countPromise records that p keeps a promise since it received the round that its response names. p received the
// round after it was sent, and the time of sending is all that this server's clock can tell.
func (r *Raft) countPromise(p *peer, m AppendEntriesReply) {
	if r.config.Lease == 0 || m.Promise < r.config.Promise {
		return
	}
	for _, begun := range r.lease.rounds {
		//mutant:true lease-extended-by-an-earlier-round
		if begun.seq <= m.ReadSeq {
			p.promised = max(p.promised, begun.at+r.config.Lease)
		}
	}
}

// voidLease gives up everything that was promised to this leader so far.
func (r *Raft) voidLease() {
	r.lease.rounds = nil
	for _, p := range r.peers {
		p.promised = 0
	}
}
