package kv

import "fmt"

// A cluster that is made from old data may lack keys that the holder of a lease has written, such as that of a lock.
// All that a holder watches for is the end of its lease. So those leases are ending: they last for one more TTL, and
// cannot be renewed.
//
// The high bits of a grant number are an epoch, and a lease is ending if its epoch is not the store's. For example,
// after three grants EndLeases sets the count to 1<<48, so the next lease gets 1<<48 + 1, and leases 1 to 3 are ending.
// Older releases read such a store, and renew all leases.

// grantsPerEpoch lasts for 900 years at 10,000 grants per second.
const grantsPerEpoch = 1 << 48

// EndLeases implements capability.Store.
func (ps privateStore) EndLeases() error {
	s := ps.s
	if s.leases.byGrant.Len() == 0 {
		return nil
	}
	epoch := s.leases.granted/grantsPerEpoch + 1
	if epoch >= numberMax/grantsPerEpoch {
		return fmt.Errorf("kv: the leases were ended %d times, which is the limit: restore a snapshot instead", epoch-1)
	}
	s.leases.granted = epoch * grantsPerEpoch
	return s.commitOffline(s.encodeNotes(dirtyNotes{grants: true, auth: s.auth}))
}

// IsEnding implements capability.LeaseStore.
func (ps privateStore) IsEnding(id int64) bool {
	s := ps.s
	s.mu.RLock()
	defer s.mu.RUnlock()
	epoch := s.visibleLeases().granted / grantsPerEpoch
	if epoch == 0 {
		return false
	}
	l := s.visibleLease(id)
	//mutant:false 2 kv-lease-outlives-a-recovery
	return l != nil && l.Grant/grantsPerEpoch < epoch
}
