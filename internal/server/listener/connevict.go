package listener

import (
	"slices"
	"time"
)

// This file is ConnBudget's eviction policy.

// connSettleTime is how long a connection counts as new after it was accepted, and as in use after a call.
const connSettleTime = 2 * time.Second

// Connection classes, in ascending order of what an eviction costs the client.
const (
	connUnused = iota // has made no call
	connIdle
	connInUse
	connNew // may be a probe or a handshake that has not had time for its first call
)

// measure returns how much of the exhausted resource a set of connections uses.
type measure func(count int, bytes int64) int64

func byCount(count int, _ int64) int64 { return int64(count) }
func byBytes(_ int, bytes int64) int64 { return bytes }

// evictionCandidate is a connection with its rank: the class, and the order within it. The lowest is evicted.
type evictionCandidate struct {
	conn *clientConn
	rank [3]int64
}

func (c evictionCandidate) before(o evictionCandidate) bool {
	return c.conn != nil && (o.conn == nil || slices.Compare(c.rank[:], o.rank[:]) < 0)
}

// victim returns the connection to evict, or nil if there is none but keep. The caller holds the mutex.
//
// It belongs to an address that holds at least half as much as the largest holder, so a greedy client evicts its own
// connections. The unused and idle connections of all smaller holders count as one more address. Otherwise a flood from
// many addresses would evict the watches of any client that has a few.
func (b *ConnBudget) victim(keep *clientConn, size measure) *clientConn {
	var largest, spare int64
	for _, h := range b.holders {
		largest, h.newer = max(largest, size(h.count, h.bytes)), 0
	}
	var ofLarge, ofSmall evictionCandidate
	now, newer := b.now(), 0
	for e := b.conns.Back(); e != nil; e, newer = e.Prev(), newer+1 {
		c := e.Value.(*clientConn)
		h := c.holder
		// Only a fraction of the connections may count as new. Otherwise a flood would be all new, and evict all
		// others.
		isNew := now-c.opened < connSettleTime && 4*h.newer < h.count && 2*newer < b.conns.Len()
		if h.newer++; c == keep {
			continue
		}
		held, best := size(h.count, h.bytes), &ofLarge
		candidate := evictionCandidate{c, c.rank(now, held, isNew)}
		if 2*held < largest {
			if best = &ofSmall; candidate.rank[0] < connInUse {
				spare += size(1, c.bytes)
			}
		}
		if candidate.before(*best) {
			*best = candidate
		}
	}
	if ofLarge.conn == nil || 2*spare >= largest && ofSmall.before(ofLarge) {
		return ofSmall.conn
	}
	return ofLarge.conn
}

// rank orders c for eviction. held is how much its address holds.
func (c *clientConn) rank(now time.Duration, held int64, isNew bool) [3]int64 {
	switch last := time.Duration(c.lastCall.Load()); {
	case isNew:
		return [3]int64{connNew, -held, int64(c.opened)}
	case c.calls.Load() > 0:
	case last == 0:
		// One that has sent nothing goes first, so that a silent flood never evicts a handshake.
		return [3]int64{connUnused, min(c.bytes-SilentConnBytes, 1), int64(c.opened)}
	case now-last >= connSettleTime:
		return [3]int64{connIdle, int64(last)}
	}
	// The newest goes first. Clients reconnect at once, so with the oldest first every watch would be broken in turn.
	return [3]int64{connInUse, -held, -int64(c.opened)}
}
