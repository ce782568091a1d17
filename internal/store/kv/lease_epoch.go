package kv

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// A cluster that is made from old data may lack keys that the holder of a lease has written, such as that of a lock.
// All that a holder watches for is the end of its lease. So those leases are ended: clients are told that they do not
// exist. Their keys stay for one more TTL, because a holder may rely on its lock until then. So do their IDs: after
// another grant of the ID, the old holder's renewals would succeed.
//
// The high bits of a grant number are an epoch, and a lease has ended if its epoch is not the store's. For example,
// after three grants endAll sets the count to 1<<48, so the next lease gets 1<<48 + 1, and leases 1 to 3 have ended.

// grantsPerEpoch lasts for 900 years at 10,000 grants per second.
const grantsPerEpoch = 1 << 48

// endAll ends the leases that exist now.
func (t *leaseTable) endAll() error {
	if t.byGrant.Len() == 0 {
		return nil
	}
	epoch := t.granted/grantsPerEpoch + 1
	if epoch >= numberMax/grantsPerEpoch {
		return fmt.Errorf("kv: the leases were ended %d times, which is the limit: restore a snapshot instead", epoch-1)
	}
	t.granted = epoch * grantsPerEpoch
	return nil
}

// lastEnded returns a grant number that separates the ended leases from the later ones.
func (t *leaseTable) lastEnded() uint64 { return t.granted - t.granted%grantsPerEpoch }

// usableLease returns the lease with an ID, or nil if a client's command must not find it.
func (s *state) usableLease(id int64) *lease {
	l := s.leases.byID[id]
	// Below level 4, earlier releases have accepted such a lease, and their log must have the same effect.
	//mutant:false 3 kv-ended-lease-gets-a-key
	if l != nil && s.newHistory != nil && l.Grant <= s.leases.lastEnded() {
		return nil
	}
	return l
}

// LastEndedGrant returns a grant number after which no lease is ending.
func (s *Store) LastEndedGrant() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.visibleLeases().lastEnded()
}

// IsEnding reports whether a lease is from before a new history, which may have lost its keys. To clients such a lease
// does not exist. It stays only for its keys, until it expires.
func (s *Store) IsEnding(id int64) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	lastEnded := s.visibleLeases().lastEnded()
	if lastEnded == 0 {
		return false
	}
	l := s.visibleLease(id)
	//mutant:false 2 kv-lease-outlives-a-recovery
	return l != nil && l.Grant <= lastEnded
}

// RenameEndedLeases makes Leases and Each show each ended lease under an ID that no client knows. That is for etcd,
// which has no ended leases: renewals of the old ID fail there, and the keys expire after one TTL. The new IDs depend
// only on the leases, so equal stores get equal ones. Call it at most once.
func (r *Revisions) RenameEndedLeases() (renamed int) {
	all := r.Leases()
	isTaken := map[int64]bool{0: true}
	for _, l := range all {
		isTaken[l.ID] = true
	}
	r.newIDs = map[int64]int64{}
	for _, l := range all {
		if l.Grant > r.leases.lastEnded() {
			break
		}
		id := l.ID
		for sum := sha256.Sum256(binary.BigEndian.AppendUint64(nil, uint64(id))); isTaken[id]; {
			id, sum = int64(binary.BigEndian.Uint64(sum[:])>>1), sha256.Sum256(sum[:])
		}
		isTaken[id], r.newIDs[l.ID] = true, id
	}
	return len(r.newIDs)
}
