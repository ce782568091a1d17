package raft

import "slices"

// Stuck disks: a save neither ends nor fails. They are not in the thesis, whose leader may go on without its own
// disk (§10.2.1). It would replicate and commit for ever while it applies nothing, and its clients wait.

// saveAge returns for how many ticks the disk has been busy with the oldest save.
func (r *Raft) saveAge() uint64 {
	if len(r.disk.saves) == 0 {
		return 0
	}
	return r.ticks - r.disk.saves[0].since
}

// stalled reports whether the disk has been busy with one save for an election timeout or more.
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
	// stallDoublings bounds how often a leader's patience with its disk is doubled. It is doubled because of
	// clusters where all disks are slow: there leadership is transferred for nothing, and soon no leader does so any
	// more.
	stallDoublings = 3
	// hopelessTimes is how many times as long a leader waits if it does not know that others go on without it.
	hopelessTimes = 10
)

// tickStall makes a leader step down if its disk is stuck and others can do better. It transfers leadership, and does
// not need its disk for that: the others have what it cannot save.
func (r *Raft) tickStall() {
	if r.transfer.stepsDown {
		return // otherwise one attempt would count as two when its target does not take over
	}
	patience := r.stalls.wait(r, uint64(r.config.ElectionTicks), stallDoublings)
	switch age := r.saveAge(); {
	case age >= patience && r.commitIndex > r.disk.index:
		// A majority goes on without this disk.
		r.stalls.note(r.ticks)
		r.stepDown()
	case age >= hopelessTimes*patience && r.othersMayDoBetter():
		// One server has gone on, and may be heard by servers that this leader does not hear.
		r.stalls.note(r.ticks)
		r.stepDown()
	}
}

// othersMayDoBetter reports whether the other voters are enough without this server, and one of them has made
// durable what this server cannot. If all disks are stuck, or this one is needed in any case, another leader would
// do no better, and for some time there would be none.
func (r *Raft) othersMayDoBetter() bool {
	ahead := func(p *peer) bool { return r.isNewVoter(p.id) && p.matchIndex > r.disk.index }
	others := func(id NodeID) bool { return id != r.config.ID }
	return r.members.quorum.has(others) && slices.ContainsFunc(r.peers, ahead)
}
