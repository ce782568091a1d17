package raft

// attempts counts how often a leader has tried to transfer leadership for one reason, over all its leaderships. Each
// attempt makes it wait longer before the next: what did not last must not be tried again and again.
type attempts struct {
	count int
	last  uint64 // Raft.ticks of the last
}

// forgetTimeouts is after how many election timeouts an attempt no longer counts.
const forgetTimeouts = 400

func (a *attempts) note(now uint64) { a.count, a.last = a.count+1, now }

// wait returns base, doubled for each attempt, but at most doublingsMax times.
func (a *attempts) wait(r *Raft, base uint64, doublingsMax int) uint64 {
	if r.ticks-a.last >= uint64(forgetTimeouts*r.config.ElectionTicks) {
		a.count = 0
	}
	return base << min(a.count, doublingsMax)
}
