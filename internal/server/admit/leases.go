package admit

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

const (
	// LeaseBytes is the memory of a lease without its keys: in the store, in the lessor and in leaseHolders.
	LeaseBytes = 352
	// leaseMarginShare is as in fair.Pool, which cannot count leases: they also come and go through other members.
	leaseMarginShare = 4
	// The holders are swept every sweepInterval, but for at most 1/sweepPauseFactor of the time.
	sweepInterval, sweepPauseFactor = time.Second, 100
)

// leaseHolders has the clients to which this member has granted leases since its start. The store knows no holders.
type leaseHolders struct {
	mu      sync.Mutex
	byLease map[int64]*fair.Ledger
}

// AdmitLease charges a client for a lease that is about to be proposed, or returns the client's error.
//
// Any client may fill the share. Beyond that is a margin, of which a client may use the fraction of the leases that
// others hold. So a client that leaks leases leaves some for the others.
func (b *Budget) AdmitLease(client *Client, id int64) error {
	used, limit := b.leases.used(), b.leases.limit.Load()
	own := min(client.Leases.Load(), used)
	othersHold := 1 - float64(own)/float64(max(used, 1))
	margin := int64(othersHold * float64(limit/leaseMarginShare))
	if used < limit+margin {
		b.holders.add(id, &client.Ledger)
		return nil
	}
	b.CountRejection(RejectedWrite, fair.Leases, &client.Ledger)
	holder := fmt.Sprintf("this member has granted %d of them to this client, %s", own/LeaseBytes, client.Name)
	if own < used/2 {
		holder += `; "balsa doctor" names the client with the most`
	}
	return etcdapi.MemoryLimitError(": %d leases take %s, and the limit for leases is %s (%s): revoke unused leases, "+
		"reuse leases or shorten their TTL, or raise --memory",
		used/LeaseBytes, budget.Text(used), budget.Text(limit), holder)
}

// SweepLeases releases the clients from the leases that no longer exist, until ctx ends.
func (b *Budget) SweepLeases(ctx context.Context, exists func(id int64) bool) {
	var sweptUsed int64
	var sweptHeld int
	for wakeup.Wait(ctx, sweepInterval) {
		used := b.leases.used()
		if used == sweptUsed && b.holders.count() == sweptHeld {
			continue
		}
		started := time.Now()
		sweptUsed, sweptHeld = used, b.holders.sweep(exists)
		wakeup.Sleep(ctx, sweepPauseFactor*time.Since(started)-sweepInterval)
	}
}

func (h *leaseHolders) add(id int64, client *fair.Ledger) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byLease[id] != nil {
		return
	}
	if h.byLease == nil {
		h.byLease = map[int64]*fair.Ledger{}
	}
	h.byLease[id] = client
	client.Leases.Add(LeaseBytes)
}

func (h *leaseHolders) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.byLease)
}

// sweep returns how many leases it has found to exist. A grant that is still in flight loses its holder.
func (h *leaseHolders) sweep(exists func(id int64) bool) (kept int) {
	h.mu.Lock()
	ids := slices.AppendSeq(make([]int64, 0, len(h.byLease)), maps.Keys(h.byLease))
	h.mu.Unlock()

	gone := slices.DeleteFunc(ids, exists) // it may wait for the store's lock
	kept = len(ids) - len(gone)

	h.mu.Lock()
	defer h.mu.Unlock()
	for _, id := range gone {
		h.byLease[id].Leases.Add(-LeaseBytes)
		delete(h.byLease, id)
	}
	if len(gone) > len(h.byLease) { // a map keeps the memory of its largest size
		h.byLease = maps.Collect(maps.All(h.byLease))
	}
	return kept
}
