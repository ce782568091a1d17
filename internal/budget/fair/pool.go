package fair

import (
	"sync/atomic"
	"time"
)

// Any client may fill a pool to its capacity. Beyond that is a margin of a quarter, of which a client may use the
// fraction of the pool that other clients hold. So the largest holder has the lowest limit, and nothing has to be taken
// from it. With a capacity of 100:
//
//	the client holds   the others hold   it may fill the pool to
//	100                0                 100
//	100                10                102
//	10                 100               122
//	0                  100               125
//
// The margin is counted separately, so that it is still there if the capacity falls below what is held.
//
// A request that exceeds the margin could starve, because the largest holder refills the pool as fast as it drains. So
// a failed request leaves a demand, for which larger holders must leave space.

const (
	marginShare = 4
	// demandLasts is longer than the pause between two attempts of a call that waits for memory.
	demandLasts = 100 * time.Millisecond
)

// Pool counts the bytes that all clients hold of one resource. It never blocks, and is safe for concurrent use.
type Pool struct {
	held   atomic.Int64
	margin atomic.Int64 // the part of held that was taken beyond the capacity
	demand atomic.Pointer[demand]
}

// Request asks a pool for bytes.
type Request struct {
	Holding  *Holding // the client's
	Bytes    int64
	Capacity int64
	// IsSmall lets a call use a quarter of the margin even if its client holds everything, so that it passes that
	// client's large calls.
	IsSmall bool
}

// demand is a request that has failed, and may be repeated.
type demand struct {
	holding *Holding
	bytes   int64
	until   time.Time
}

func (d *demand) total() int64 { return d.holding.Load() + d.bytes }

// Held returns the bytes that all clients hold.
func (p *Pool) Held() int64 { return p.held.Load() }

// Take acquires the bytes of a request, or reports false. The caller releases them with Give.
func (p *Pool) Take(r Request) bool {
	owed := p.owedBy(r.Holding)
	held := p.held.Load()
	for r.Bytes <= r.Capacity-held-owed {
		if p.held.CompareAndSwap(held, held+r.Bytes) {
			r.Holding.held.Add(r.Bytes)
			return true
		}
		held = p.held.Load()
	}
	if r.Bytes > r.Capacity {
		return false
	}
	if owed == 0 && p.takeMargin(r) {
		return true
	}
	p.leaveDemand(r, held)
	return false
}

// takeMargin acquires the bytes of a request that does not fit into the capacity, or reports false.
func (p *Pool) takeMargin(r Request) bool {
	held := p.held.Add(r.Bytes)
	excess := min(r.Bytes, max(0, held-r.Capacity))
	margin := p.margin.Add(excess)
	if excess > 0 && !r.mayExceed(held, margin) {
		p.margin.Add(-excess)
		p.held.Add(-r.Bytes)
		return false
	}
	r.Holding.held.Add(r.Bytes)
	r.Holding.ofMargin.Add(excess)
	return true
}

// mayExceed reports whether the request may raise what the pool holds, and its margin, to these amounts.
func (r Request) mayExceed(held, margin int64) bool {
	share := min(1, float64(r.Holding.Load()+r.Bytes)/float64(held))
	// If the capacity has fallen, or bytes were forced, the pool exceeds it by more than its margin. Only the smaller
	// holders may add to that, and none beyond twice the capacity.
	heldMax := (2 - share) * float64(r.Capacity)
	if r.IsSmall {
		share *= 0.75
	}
	marginMax := (1 - share) * float64(r.Capacity/marginShare)
	return float64(margin) <= marginMax && float64(held) <= min(heldMax+marginMax, 2*float64(r.Capacity))
}

// owedBy returns the bytes that a client must leave free for a smaller holder.
func (p *Pool) owedBy(client *Holding) int64 {
	d := p.demand.Load()
	if d == nil || client.Load() <= d.total() {
		return 0
	}
	if time.Now().After(d.until) {
		p.demand.CompareAndSwap(d, nil)
		return 0
	}
	return d.bytes
}

// leaveDemand records a failed request, unless that of a smaller holder is pending.
func (p *Pool) leaveDemand(r Request, held int64) {
	own := r.Holding.Load()
	total := own + r.Bytes
	mayHaveLargerHolder := held-own > total
	if !mayHaveLargerHolder {
		return
	}
	now := time.Now()
	pending := p.demand.Load()
	if pending == nil || now.After(pending.until) || total <= pending.total() {
		p.demand.Store(&demand{holding: r.Holding, bytes: r.Bytes, until: now.Add(demandLasts)})
	}
}

// Force acquires bytes even if they are not free. It is for memory that is already allocated.
func (p *Pool) Force(client *Holding, bytes int64) {
	p.held.Add(bytes)
	client.held.Add(bytes)
}

// Give releases acquired bytes. Those of the margin are released first.
func (p *Pool) Give(client *Holding, bytes int64) {
	p.held.Add(-bytes)
	client.held.Add(-bytes)
	for owes := client.ofMargin.Load(); owes > 0; owes = client.ofMargin.Load() {
		repaid := min(owes, bytes)
		if client.ofMargin.CompareAndSwap(owes, owes-repaid) {
			p.margin.Add(-repaid)
			return
		}
	}
}
