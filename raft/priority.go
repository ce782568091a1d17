package raft

// Preferred leaders: not in the thesis. Priorities do not delay elections, because that would prolong an outage. Any
// voter may be elected, and transfers leadership once a voter with a higher priority has kept up for a while.

const (
	// preferTimeouts is the minimum number of election timeouts for which a leader stays, and for which the preferred
	// server must have kept up.
	preferTimeouts = 3
	// preferDoublings bounds the exponential backoff between attempts. A server that this leader can reach, but that
	// cannot win an election or stay leader, must not be asked repeatedly.
	preferDoublings = 5
)

// tickPreference transfers leadership to a voter of a higher priority, if there is one that has kept up for a while. It
// is called on leaders.
func (r *Raft) tickPreference() {
	for _, p := range r.peers {
		if p.probing || !r.isCaughtUp(p) {
			p.steadySince = r.ticks
		}
	}
	pause := r.preference.backoff(r, uint64(preferTimeouts*r.config.ElectionTicks), preferDoublings)
	if r.ticks-max(r.preference.last, r.ledSince) < pause || r.transfer.to != 0 {
		return
	}
	p := r.preferred()
	if p == nil {
		return
	}
	if err := r.TransferLeadership(p.id); err == nil {
		r.preference.record(r.ticks)
	}
}

// preferred returns the voter of the highest priority above this server's own that has kept up, or nil.
func (r *Raft) preferred() (best *peer) {
	highest := r.priority(r.config.ID)
	for _, p := range r.peers {
		steady := r.ticks-p.steadySince >= uint64(preferTimeouts*r.config.ElectionTicks)
		// It has all committed entries, so it is not the server that the others are waiting for, and the transfer does
		// not wait for it to catch up.
		keepsUp := steady && p.matchIndex >= r.commitIndex && !r.hasApplyLag(p)
		if keepsUp && r.mayLead(p) && r.priority(p.id) > highest {
			best, highest = p, r.priority(p.id)
		}
	}
	return best
}

func (r *Raft) priority(id NodeID) uint8 {
	m, _ := r.members.inForce().Member(id)
	return m.Priority
}
