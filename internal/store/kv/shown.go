package kv

import "maps"

// visibleTables is the copy of the leases, alarms and members that readers of an on-disk store see. Commands change the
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

// The following methods return the tables at the visible revision. In memory, each command is visible as soon as it is
// applied.

func (s *state) visibleLeases() *leaseTable {
	if s.disk != nil {
		return &s.disk.visible.leases
	}
	return &s.leases.leaseTable
}

func (s *state) visibleLease(id int64) *lease {
	if l := s.leases.byID[id]; s.disk == nil || l != nil && l.Grant <= s.disk.visible.leases.granted {
		return l
	}
	return s.disk.visible.revoked[id]
}

func (s *state) visibleAlarms() *alarms {
	if s.disk != nil {
		return &s.disk.visible.alarms
	}
	return &s.alarms
}

func (s *state) visibleMembers() []MemberAttributes {
	if s.disk != nil {
		return sortMembers(s.disk.visible.members)
	}
	return s.membersSorted()
}
