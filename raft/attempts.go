package raft

// attempts is an exponential backoff for leadership transfers that have the same cause. It spans terms, so that a
// transfer whose result did not last is not retried in a tight loop.
type attempts struct {
	count int
	last  uint64 // Raft.ticks at the last attempt
}

// backoffResetTimeouts is the number of election timeouts without an attempt after which the backoff resets.
const backoffResetTimeouts = 400

func (a *attempts) record(now uint64) { a.count, a.last = a.count+1, now }

// backoff returns base, doubled for each attempt, but at most doublingsMax times.
func (a *attempts) backoff(r *Raft, base uint64, doublingsMax int) uint64 {
	if r.ticks-a.last >= uint64(backoffResetTimeouts*r.config.ElectionTicks) {
		a.count = 0
	}
	return base << min(a.count, doublingsMax)
}
