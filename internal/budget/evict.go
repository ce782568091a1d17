package budget

import (
	"maps"
	"slices"
	"sync"
)

const (
	// StalledBytesMin is how much a connection may hold for a client that has stalled.
	StalledBytesMin = 64 << 10
	// In each period, a client must transfer at least progressBytesMin, and 1/progressShare of what it holds. Otherwise
	// it could hold megabytes for hours by trickling a few bytes.
	progressBytesMin, progressShare = 1 << 10, 256
)

// Stalled reports whether a client that holds held bytes has transferred too few since the previous EvictIfStalled.
func Stalled(held, moved int64) bool { return moved < max(progressBytesMin, held/progressShare) }

// Holder holds memory for as long as a client takes to send or to read. Without eviction, a client that stops in the
// middle of a few large messages would keep all others from sending any.
type Holder interface {
	// EvictIfStalled closes the connection if it holds memory for a client that has made no progress since the previous
	// call. It returns the address of that client, or "".
	EvictIfStalled() (address string)
}

type holders struct {
	mu        sync.Mutex
	all       map[Holder]struct{}
	shortages int64 // Budget.shortages at the previous EvictStalled
}

// Register makes h subject to EvictStalled, until Unregister.
func (b *Budget) Register(h Holder) {
	b.holders.mu.Lock()
	defer b.holders.mu.Unlock()
	if b.holders.all == nil {
		b.holders.all = map[Holder]struct{}{}
	}
	b.holders.all[h] = struct{}{}
}

// Unregister undoes Register.
func (b *Budget) Unregister(h Holder) {
	b.holders.mu.Lock()
	defer b.holders.mu.Unlock()
	delete(b.holders.all, h)
}

// EvictStalled evicts the holders that have stalled, but only if a call has run out of memory since the previous
// EvictStalled: a slow client that harms no other call stays. It returns the addresses of the evicted clients.
func (b *Budget) EvictStalled() (addresses []string) {
	b.holders.mu.Lock()
	var all []Holder
	if now := b.shortages.Load(); now != b.holders.shortages {
		b.holders.shortages, all = now, slices.Collect(maps.Keys(b.holders.all))
	}
	b.holders.mu.Unlock()
	for _, h := range all {
		if address := h.EvictIfStalled(); address != "" {
			addresses = append(addresses, address)
		}
	}
	return addresses
}
