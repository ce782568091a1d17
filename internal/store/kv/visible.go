package kv

import "maps"

// visibleTables is the copy of the leases, alarms and members that readers see. Commands change the
// store's tables immediately, but their keys become visible only after the commit. Without the copy, a reader could
// find a key without its lease.
type visibleTables struct {
	upToDate bool // no command has changed the tables since they were copied
	leases   leaseTable
	revoked  map[int64]*lease // visible leases that have been revoked since the copy
	alarms   alarms
	members  map[uint64]MemberAttributes
}

// copyFrom refreshes the copy. The caller holds the write lock.
func (t *visibleTables) copyFrom(s *state) {
	if !t.upToDate {
		t.leases, t.alarms, t.members = s.leases.copy(), s.alarms.copy(), maps.Clone(s.members)
		t.upToDate, t.revoked = true, nil
	}
}

// retainRevoked keeps a revoked lease visible until the deletes of its keys are.
func (t *visibleTables) retainRevoked(l *lease) {
	l.changed.Store(numberMax) // a later lease may reuse the ID with other keys
	if l.Grant > t.leases.granted {
		return
	}
	if t.revoked == nil {
		t.revoked = map[int64]*lease{}
	}
	t.revoked[l.ID] = l
}

// changesTables reports whether a command may change leases, alarms or members.
func (c *Command) changesTables() bool {
	return c.Put == nil && c.DeleteRange == nil && c.Txn == nil && c.Compact == nil && c.Auth == nil
}

// The following methods return the tables at the visible revision.

func (s *state) visibleLeases() *leaseTable { return &s.backend.visible.leases }

func (s *state) visibleLease(id int64) *lease {
	if l := s.leases.byID[id]; l != nil && l.Grant <= s.backend.visible.leases.granted {
		return l
	}
	return s.backend.visible.revoked[id]
}

func (s *state) visibleAlarms() *alarms { return &s.backend.visible.alarms }

func (s *state) visibleMembers() []MemberAttributes { return sortMembers(s.backend.visible.members) }
