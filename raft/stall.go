package raft

// Stalled disks: a save neither completes nor fails. The thesis does not cover them, and lets a leader commit without
// its own disk (§10.2.1). Such a leader would replicate and commit forever but apply nothing, while its clients wait.
// placement.go moves leadership away from it.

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
