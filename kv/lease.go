package kv

import (
	"sync/atomic"

	"github.com/tidwall/btree"
)

// leaseTTLMax is etcd's longest time to live, in seconds.
const leaseTTLMax = 9_000_000_000

// leases is what the store knows about leases: which there are, which keys are attached to them, and which member
// keeps them. It does not have the time that is left of a lease. The log has no clock, so the primary lessor counts the
// time, and revokes the lease when it is over.
type leases struct {
	leaseTable
	byID map[int64]*lease
	left []leftKey // taken from their leases by the command being applied
}

// leaseTable is the part that is in snapshots. Everything else follows from it and from the keys' versions.
type leaseTable struct {
	granted uint64 // how many leases were granted, which is the number of the last grant
	keeper  Keeper
	byGrant *btree.Map[uint64, *lease]
}

// lease is a lease with its keys.
type lease struct {
	Lease // does not change
	// Invariant: every key that is attached at the latest revision is in keys. There may be more keys, which the
	// command being applied has attached to the lease or taken from it: see LeaseKeys.
	keys   btree.Map[string, *chain]
	writer *leaseWriter // nil: nobody was checked
	// changed is the last revision at which a key may have joined or left, if the keys are on a disk.
	changed atomic.Int64
}

// leftKey is a key that has been taken from a lease.
type leftKey struct {
	lease int64
	chain *chain
}

func newLeases() leases {
	return leases{leaseTable: leaseTable{byGrant: &btree.Map[uint64, *lease]{}}, byID: map[int64]*lease{}}
}

// add adds a lease whose grant is later than all others.
func (l *leases) add(granted Lease) {
	added := &lease{Lease: granted}
	l.byID[granted.ID] = added
	l.byGrant.Set(granted.Grant, added)
}

func (l *leases) remove(ended *lease) {
	delete(l.byID, ended.ID)
	l.byGrant.Delete(ended.Grant)
}

// move takes a key from one lease and attaches it to another. 0 stands for no lease.
func (l *leases) move(c *chain, from, to int64) {
	if to != 0 {
		l.byID[to].keys.Set(c.key, c)
	}
	if from != 0 {
		l.left = append(l.left, leftKey{from, c})
	}
}

// copy returns a copy that does not change. Although it only reads, the caller must hold the lock for writing,
// because a tree notes that it is shared.
func (t *leaseTable) copy() leaseTable {
	c := *t
	c.byGrant = t.byGrant.Copy()
	return c
}

// forgetLeft removes from the leases the keys that the last command has taken from them. By now readers see that
// command, and no longer look for the keys there.
func (s *Store) forgetLeft() {
	left := s.leases.left
	for i, k := range left {
		// The key may have come back, and the lease may have ended.
		if l := s.leases.byID[k.lease]; l != nil && k.chain.latest.lease != k.lease {
			l.keys.Delete(k.chain.key)
		}
		if i%scanChunk == scanChunk-1 {
			s.yield()
		}
	}
	clear(left)
	if s.leases.left = left[:0]; cap(left) > scanChunk {
		s.leases.left = nil
	}
}

// grantLease applies a LeaseGrantRequest that has passed Check.
func (s *Store) grantLease(r *LeaseGrantRequest) (*LeaseGrantResponse, error) {
	if s.leases.byID[r.ID] != nil {
		return nil, ErrLeaseExists
	}
	s.leases.granted++
	s.leases.add(Lease{ID: r.ID, TTL: r.TTL, Grant: s.leases.granted})
	s.noteLease(s.leases.granted)
	s.digester.lease(s.leases.byID[r.ID])
	return &LeaseGrantResponse{Revision: s.current}, nil
}

// revokeLease applies a LeaseRevokeRequest. It removes the lease after the last of its keys, and keeps the lock in
// between. So readers see the lease with all its keys, or not at all.
func (v *view) revokeLease(r *LeaseRevokeRequest) (*LeaseRevokeResponse, error) {
	leases := &v.s.leases
	//mutant:false kv-lease-revoked-by-a-stale-lessor
	if r.Keeper != 0 && r.Keeper != leases.keeper.Token {
		return nil, ErrNotKeeper
	}
	l := leases.byID[r.ID]
	//mutant:false 3 kv-regranted-lease-revoked
	if l == nil || r.Grant != 0 && r.Grant != l.Grant {
		return nil, ErrLeaseNotFound
	}
	deleted := 0
	v.attached(l, func(c *chain) {
		deleted++
		v.record(c, version{})
	})
	v.s.counters.deletes.Add(uint64(deleted))
	leases.remove(l)
	v.s.digester.lease(l)
	if v.disk != nil {
		v.disk.shown.revoked(l)
	}
	v.s.noteLease(l.Grant)
	return &LeaseRevokeResponse{Revision: v.current}, nil
}

// attached calls visit with the keys that are attached to a lease for the command being applied, in order.
func (v *view) attached(l *lease, visit func(*chain)) {
	if v.disk != nil {
		v.disk.attached(v, l.ID, visit)
		return
	}
	visited := 0
	l.keys.Scan(func(_ string, c *chain) bool {
		if visited++; visited%scanChunk == 0 {
			v.pause()
		}
		visit(c)
		return true
	})
}

// keepLeases applies a KeepLeasesRequest that has passed Check.
func (s *Store) keepLeases(r *KeepLeasesRequest) error {
	if r.After != s.leases.keeper.Token {
		return ErrNotKeeper
	}
	s.leases.keeper = Keeper{Member: r.Member, Token: r.Token}
	return nil
}

// Lease returns a lease, and false if there is none with the id.
func (s *Store) Lease(id int64) (Lease, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if l := s.shownLease(id); l != nil {
		return l.Lease, true
	}
	return Lease{}, false
}

// LeasesAfter returns the first n leases that were granted after a grant, in the order in which they were granted.
// Grant 0 starts at the first lease. Commands wait meanwhile, so ask for a few hundred, and then for those after
// the last one.
func (s *Store) LeasesAfter(grant uint64, n int) []Lease {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var found []Lease
	s.shownLeases().byGrant.Ascend(grant, func(_ uint64, l *lease) bool {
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

// CountLeaseKeys returns about how many keys are attached to a lease: a command that is being applied may count.
func (s *Store) CountLeaseKeys(id int64) (n int64) {
	v := s.begin()
	defer v.end()
	if v.disk != nil {
		v.disk.read(&v, v.current, func(r DiskReader) error {
			return r.Leased(id, "", func([]byte) bool { n++; return true })
		})
	} else if l := s.leases.byID[id]; l != nil {
		n = int64(l.keys.Len())
	}
	return n
}

// LeaseKeys returns the keys that are attached to a lease, in order. It returns none if there is no such lease.
func (s *Store) LeaseKeys(id int64) (found [][]byte) {
	var arena keyArena
	s.VisitLeaseKeys(id, func(key string) bool {
		found = append(found, arena.copy(key))
		return true
	})
	return found
}

// VisitLeaseKeys calls visit with the keys that LeaseKeys returns, until visit returns false. It keeps none of them in
// memory. The store's lock may be held while visit runs, so visit must be quick, and must not call the store.
func (s *Store) VisitLeaseKeys(id int64, visit func(key string) bool) {
	var keys btree.Map[string, *chain]
	var l *lease
	v := s.beginAlone(func() {
		if l = s.shownLease(id); l != nil {
			keys = *l.keys.Copy()
		}
	})
	defer v.end()
	if v.disk != nil && l != nil {
		v.disk.leaseKeys(&v, l, visit)
		return
	}
	visited := 0
	keys.Scan(func(_ string, c *chain) bool {
		if visited++; visited%scanChunk == 0 {
			v.pause()
		}
		if ver := c.at(v.current); ver != nil && ver.lease == id {
			return visit(c.key)
		}
		return true
	})
}

// Keeper returns the primary lessor. It is zero if there has never been one.
func (s *Store) Keeper() Keeper {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.shownLeases().keeper
}
