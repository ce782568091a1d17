package kv

import (
	"context"
	"maps"
	"sync/atomic"

	"github.com/tidwall/btree"
)

// leaseTTLMax is etcd's maximum lease TTL, in seconds.
const leaseTTLMax = 9_000_000_000

// leases is the store's lease state: the leases and the primary lessor. The disk has an index of their keys. The
// remaining TTLs are not part of it: the log has no clock, so the primary lessor tracks them, and revokes a lease when
// it expires.
type leases struct {
	leaseTable
	byID map[int64]*lease
	peak int // the largest size of byID
}

// leaseTable is the part of leases that snapshots contain. The rest is derived from it.
type leaseTable struct {
	granted uint64 // number of grants so far, which is also the last grant's sequence number
	lessor  Keeper
	byGrant *btree.Map[uint64, *lease]
}

// lease is a lease, with the caches of the permission checks for its keys.
type lease struct {
	Lease               // immutable
	writer *leaseWriter // nil: no permission check is cached
	// changed is the last revision at which a key may have been attached or detached.
	changed atomic.Int64
	renewer atomic.Pointer[leaseRenewer]
	// startedEmpty is false for a lease that was loaded, which can have keys although changed is 0.
	startedEmpty bool
}

func newLeases() leases {
	return leases{leaseTable: leaseTable{byGrant: &btree.Map[uint64, *lease]{}}, byID: map[int64]*lease{}}
}

// add adds a lease whose grant is later than all others.
func (l *leases) add(granted Lease) {
	added := &lease{Lease: granted}
	l.byID[granted.ID] = added
	l.byGrant.Set(granted.Grant, added)
	l.peak = max(l.peak, len(l.byID))
}

func (l *leases) remove(revoked *lease) {
	delete(l.byID, revoked.ID)
	l.byGrant.Delete(revoked.Grant)
	if len(l.byID) < l.peak/4 { // a map keeps the memory of its largest size
		l.byID, l.peak = maps.Collect(maps.All(l.byID)), len(l.byID)
	}
}

// copy returns a copy-on-write clone. The caller must hold the write lock, because cloning a B-tree marks the original
// as shared.
func (t *leaseTable) copy() leaseTable {
	c := *t
	c.byGrant = t.byGrant.Copy()
	return c
}

// grantLease applies a LeaseGrantRequest that has passed Check.
func (s *Store) grantLease(r *LeaseGrantRequest) (*LeaseGrantResponse, error) {
	if s.leases.byID[r.ID] != nil {
		return nil, ErrLeaseExists
	}
	s.leases.granted++
	s.leases.add(Lease{ID: r.ID, TTL: r.TTL, Grant: s.leases.granted})
	s.leases.byID[r.ID].startedEmpty = true
	s.markLease(s.leases.granted)
	s.digester.lease(s.leases.byID[r.ID])
	return &LeaseGrantResponse{Revision: s.current}, nil
}

// revokeLease applies a LeaseRevokeRequest. Readers see the lease with all its keys until the commit, and then
// neither.
func (v *view) revokeLease(r *LeaseRevokeRequest) (*LeaseRevokeResponse, error) {
	leases := &v.s.leases
	//mutant:false kv-lease-revoked-by-a-stale-lessor
	if r.Keeper != 0 && r.Keeper != leases.lessor.Token {
		return nil, ErrNotKeeper
	}
	l := leases.byID[r.ID]
	if r.Keeper == 0 {
		l = v.s.usableLease(r.ID)
	}
	//mutant:false 3 kv-regranted-lease-revoked
	if l == nil || r.Grant != 0 && r.Grant != l.Grant {
		return nil, ErrLeaseNotFound
	}
	v.s.counters.deletes.Add(uint64(v.deleteAttached(l.ID)))
	leases.remove(l)
	v.s.digester.lease(l)
	v.backend.visible.retainRevoked(l)
	v.s.markLease(l.Grant)
	return &LeaseRevokeResponse{Revision: v.current}, nil
}

// deleteAttached deletes the keys of a lease, in order, and returns their number. The disk's lease index has them all,
// because the earlier commands are committed: see readsRanges.
func (v *view) deleteAttached(lease int64) (deleted int) {
	d := v.backend
	for from, more := "", true; more && v.err == nil; {
		var keys []string
		more = false
		d.read(v, v.current, func(r DiskReader) error {
			bytes := 0
			return r.Leased(lease, from, func(key []byte) bool {
				if len(keys) == scanChunk || bytes >= scanBytesMax {
					from, more = string(key), true
					return false
				}
				keys, bytes = append(keys, string(key)), bytes+len(key)
				return true
			})
		})
		for _, key := range keys {
			before := d.find(v, key, v.s.current+1, false)
			v.record(key, &before, version{})
		}
		deleted += len(keys)
	}
	return deleted
}

// setLessor applies a KeepLeasesRequest that has passed Check.
func (s *Store) setLessor(r *KeepLeasesRequest) error {
	//mutant:false kv-replaced-lessor-returns
	if r.After != s.leases.lessor.Token {
		return ErrNotKeeper
	}
	s.leases.lessor = Keeper{Member: r.Member, Token: r.Token}
	return nil
}

// Lease returns a lease, and false if there is none with the ID.
func (s *Store) Lease(id int64) (Lease, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if l := s.visibleLease(id); l != nil {
		return l.Lease, true
	}
	return Lease{}, false
}

// LeasesAfter returns the first n leases whose Lease.Grant is greater than grant, in grant order. Grant 0 starts at the
// first lease. The call blocks Apply, so read in pages of a few hundred.
func (s *Store) LeasesAfter(grant uint64, n int) []Lease {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var found []Lease
	s.visibleLeases().byGrant.Ascend(grant, func(_ uint64, l *lease) bool {
		if len(found) >= n {
			return false
		}
		if l.Grant != grant {
			found = append(found, l.Lease)
		}
		return true
	})
	return found
}

// CountLeaseKeys returns the number of keys attached to a lease. It is approximate: it may include the effects of a
// command that is being applied.
func (s *Store) CountLeaseKeys(id int64) (n int64) {
	v := s.begin()
	defer v.end()
	v.backend.read(&v, v.current, func(r DiskReader) error {
		return r.Leased(id, "", func([]byte) bool { n++; return true })
	})
	return n
}

// LeaseKeys returns the keys that are attached to a lease, in order. It returns none if there is no such lease.
func (s *Store) LeaseKeys(id int64) [][]byte {
	found, _ := s.LeaseKeysContext(context.Background(), id) // only a charge can fail
	return found
}

// leaseKeyBytes is the overhead of a key in the result of LeaseKeys: its header in a growing slice.
const leaseKeyBytes = 48

// LeaseKeysContext is LeaseKeys for a server request. It charges the keys as RangeContext does.
func (s *Store) LeaseKeysContext(ctx context.Context, id int64) (found [][]byte, err error) {
	var copies arena
	m := meter{ctx: ctx}
	s.VisitLeaseKeys(id, func(key string) bool {
		if !m.hold(int64(leaseKeyBytes + len(key))) {
			return false
		}
		found = appendDoubling(found, copies.copy(key))
		return true
	})
	if m.err != nil {
		return nil, m.err
	}
	return found, nil
}

// VisitLeaseKeys calls visit with the keys that LeaseKeys returns, until visit returns false. It keeps none of them in
// memory. A disk reader is open while visit runs, so visit must be quick, and must not call the store.
func (s *Store) VisitLeaseKeys(id int64, visit func(key string) bool) {
	v := s.begin()
	defer v.end()
	if l := s.visibleLease(id); l != nil {
		v.backend.leaseKeys(&v, l, visit)
	}
}

// Keeper returns the primary lessor. It is zero if there has never been one.
func (s *Store) Keeper() Keeper {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.visibleLeases().lessor
}
