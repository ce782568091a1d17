package member

import (
	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/admit"
)

// Cached tokens may take 1/tokenCacheShare of the memory.
const tokenCacheShare = 16

// newBudget needs the member's store, connections and watch memory.
func (s *Member) newBudget() *admit.Budget {
	c := admit.BudgetConfig{
		TotalBytes: s.Config.MemoryBytes, GoBytes: s.Config.GoMemoryBytes(),
		MaxRequestBytes: s.Config.MaxRequestBytes,
		Received:        s.Metrics.Calls.ReceivedBytes, Sent: s.Metrics.Calls.SentBytes, Logger: s.Config.Logger,
		Clients: s.Clients, LeaseBytes: s.leaseBytes, UserBytes: s.Store.AuthBytes,
	}
	if !budget.OwnsProcess.Load() {
		c.Estimate = s.estimateMemory
	}
	return admit.NewBudget(c)
}

// estimateMemory is admit.BudgetConfig.Estimate. It must not lock the store, or a stalled disk would stall the budget.
func (s *Member) estimateMemory() int64 {
	// A cache never shrinks. If one that is too large counted in full, the member would reject calls forever.
	store := min(s.Store.Size(), s.Config.StoreCacheBytes, s.Config.GoMemoryBytes()/2)
	conns, httpStreams, _ := s.Conns.Usage()
	return store + s.leaseBytes() + s.Store.AuthBytes() + conns + httpStreams + s.WatchMemory.Watchers.Held()
}

func (s *Member) leaseBytes() int64 { return s.Store.CountLeases() * admit.LeaseBytes }

func (s *Member) hasLease(id int64) bool {
	_, exists := s.Store.Lease(id)
	return exists
}
