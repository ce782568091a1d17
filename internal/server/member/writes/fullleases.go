package writes

import (
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// The expiry of a lease deletes all its keys in one command, which cannot be rejected: see tombstones.go. So with the
// store in memory, a lease accepts no more keys than there is memory for their tombstones. Counting them is slow, so it
// is sampled.

const (
	// putsPerCount is the sampling interval. It is random, because a client may write to its leases round-robin.
	putsPerCount = 4096
	// leaseFullFor is how long a lease counts as full before its keys are counted again.
	leaseFullFor = 5 * time.Second
	// fullLeasesMax bounds the cache of full leases. Each has many keys, so there are few.
	fullLeasesMax = 1024
)

// fullLeases caches the leases that were found to be full. It is safe for concurrent use.
type fullLeases struct {
	mu    sync.Mutex
	found map[int64]fullLease
}

type fullLease struct {
	keys    int64
	counted time.Time
}

// checkLeaseSize rejects an operation that may attach a key to a full lease.
func (s *Proposer) checkLeaseSize(op kv.Op) error {
	if s.OnDisk {
		return nil
	}
	if op.Put != nil && op.Put.Lease != 0 {
		return s.checkLeaseSizeOf(op.Put.Lease)
	}
	if op.Txn == nil {
		return nil
	}
	for _, branch := range [...][]kv.Op{op.Txn.Success, op.Txn.Failure} {
		for _, op := range branch {
			if err := s.checkLeaseSize(op); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Proposer) checkLeaseSizeOf(lease int64) error {
	keys, count := s.FullLeases.lookup(lease, time.Now())
	if count {
		if keys = s.Store.CountLeaseKeys(lease); keys <= ManyKeys || keys*tombstoneBytes <= s.Budget.Capacity() {
			keys = 0
		}
		s.FullLeases.Note(lease, keys, time.Now())
	}
	if keys == 0 {
		return nil
	}
	s.Budget.Rejected[admit.RejectedWrite].Add(1)
	return status.Errorf(codes.ResourceExhausted, "balsa: lease %016x has %d keys, and deleting them when it ends "+
		"needs %d MiB of memory on each member: nothing was written, use another lease, or delete keys of this one",
		uint64(lease), keys, keys*tombstoneBytes>>20+1)
}

// lookup returns the key count of a full lease, or zero, and whether the caller must count again.
func (f *fullLeases) lookup(lease int64, now time.Time) (keys int64, count bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	l, full := f.found[lease]
	if !full {
		return 0, rand.N(putsPerCount) == 0
	}
	if count = now.Sub(l.counted) > leaseFullFor; count {
		f.found[lease] = fullLease{l.keys, now} // otherwise concurrent puts would all count
	}
	return l.keys, count
}

// Note records the key count of a full lease. Zero means that it is not full.
func (f *fullLeases) Note(lease, keys int64, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if keys == 0 {
		delete(f.found, lease)
		return
	}
	if f.found == nil || len(f.found) >= fullLeasesMax {
		f.found = map[int64]fullLease{}
	}
	f.found[lease] = fullLease{keys, now}
}
