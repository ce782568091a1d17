package rollback

import (
	"bytes"
	"slices"

	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// A file may lack the key of a lock that one of its leases has taken since. If the holder could renew that lease, it
// would never learn that another client has the lock too.

// hasEveryWrite reports whether a directory is that of a cluster's only voter, and neither a copy nor corrupt.
func hasEveryWrite(r recovery.Report) bool {
	if len(r.Groups) != 1 || r.Store == nil || r.Store.MayBeCopy || len(r.Store.Unreadable) > 0 {
		return false
	}
	members := r.Groups[0].Members
	for _, m := range members {
		if m.Voter != (m.ID == r.Member) {
			return false
		}
	}
	return len(members) > 0
}

// hasSameLeases reports whether a file has a member's revision, and only leases that are valid there, with the same
// keys.
func hasSameLeases(file, member *kv.Store) bool {
	r := file.Revisions()
	defer r.Close()
	if revision, _ := member.Revision(); revision != r.Current {
		return false
	}
	return !slices.ContainsFunc(r.Leases(), func(l kv.Lease) bool {
		_, exists := member.Lease(l.ID)
		return !exists || member.IsEnding(l.ID) ||
			!slices.EqualFunc(file.LeaseKeys(l.ID), member.LeaseKeys(l.ID), bytes.Equal)
	})
}

// writeForEtcd writes a store as a snapshot file, and returns the number of its ended leases. Those also include the
// leases that a recent restore has ended.
func writeForEtcd(store *kv.Store, file string) (ended int, _ error) {
	r := store.Revisions()
	defer r.Close()
	ended = r.RenameEndedLeases()
	return ended, offline.WriteRevisions(r, file)
}
