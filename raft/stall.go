package raft

import "slices"

// Stalled disks: a save neither completes nor fails. The thesis does not cover them, and lets a leader commit without
// its own disk (§10.2.1). Such a leader would replicate and commit forever but apply nothing, while its clients wait.

// saveAge returns the age of the oldest in-flight save, in ticks.
func (r *Raft) saveAge() uint64 {
	if len(r.disk.saves) == 0 {
		return 0
	}
	return r.ticks - r.disk.saves[0].since
}

// stalled reports whether a save has been in flight for an election timeout or more.
func (r *Raft) stalled() bool { return r.saveAge() >= uint64(r.config.ElectionTicks) }

// tickDisk reports when the disk stalls, and when it recovers.
func (r *Raft) tickDisk() {
	d := &r.disk
	stalled := r.stalled()
	switch {
	case stalled && !d.stallReported:
		r.event(EventStalled, 0, d.index)
	case !stalled && d.stallReported:
		r.event(EventStallEnded, 0, d.index)
	}
	d.stallReported = stalled
}

const (
	// stallDoublings bounds the exponential backoff of a leader's stall timeout. The backoff is for clusters in which
	// all disks are slow: transfers do not help there, and soon stop.
	stallDoublings = 3
	// stallFallbackFactor multiplies the stall timeout if the leader has not seen the others commit without it.
	stallFallbackFactor = 10
)

// tickStall makes a leader step down if its disk is stalled and another voter can do better. The leadership transfer
// does not need the disk, because the others have the entries that it cannot save.
func (r *Raft) tickStall() {
	if r.transfer.stepsDown {
		return // otherwise one attempt would count as two when its target does not take over
	}
	timeout := r.stalls.backoff(r, uint64(r.config.ElectionTicks), stallDoublings)
	switch age := r.saveAge(); {
	case age >= timeout && r.commitIndex > r.disk.index:
		// A quorum commits without this disk.
		r.stalls.record(r.ticks)
		r.stepDown()
	case age >= stallFallbackFactor*timeout && r.othersMayDoBetter():
		// Another voter is ahead, and may reach servers that this leader cannot.
		r.stalls.record(r.ticks)
		r.stepDown()
	}
}

// othersMayDoBetter reports whether the other voters are a quorum without this server, and one of them has persisted
// entries that this server cannot. If all disks are stalled, or every quorum needs this one, a new leader would do no
// better, and the election would cause an outage.
func (r *Raft) othersMayDoBetter() bool {
	ahead := func(p *peer) bool { return r.isNewVoter(p.id) && p.matchIndex > r.disk.index }
	others := func(id NodeID) bool { return id != r.config.ID }
	return r.members.quorum.has(others) && slices.ContainsFunc(r.peers, ahead)
}
