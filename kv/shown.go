package kv

import "maps"

// shownTables is what readers of a store on a disk see besides keys and users. Commands change the store's tables at
// once, but their keys are shown only after the commit. A reader of both would find a key without its lease.
type shownTables struct {
	current bool // no command has changed the tables since they were copied
	leases  leaseTable
	ended   map[int64]*lease // shown leases that have been revoked since
	alarms  alarms
	members map[uint64]MemberAttributes
}

// copyFrom shows the tables as they are now. The caller holds the lock for writing.
func (t *shownTables) copyFrom(s *state) {
	if !t.current {
		t.leases, t.alarms, t.members = s.leases.copy(), s.alarms.copy(), maps.Clone(s.members)
		t.current, t.ended = true, nil
	}
}

// revoked keeps a lease that has ended until its deletes are shown.
func (t *shownTables) revoked(l *lease) {
	l.changed.Store(numberMax) // a later lease may have its id, and other keys
	if l.Grant > t.leases.granted {
		return
	}
	if t.ended == nil {
		t.ended = map[int64]*lease{}
	}
	t.ended[l.ID] = l
}

// changesTables reports whether a command may change leases, alarms or members.
func (c *Command) changesTables() bool {
	return c.Put == nil && c.DeleteRange == nil && c.Txn == nil && c.Compact == nil && c.Auth == nil
}

// The following methods return what belongs to the shown revision. In memory each command is shown as it ends.

func (s *state) shownLeases() *leaseTable {
	if s.disk != nil {
		return &s.disk.shown.leases
	}
	return &s.leases.leaseTable
}

func (s *state) shownLease(id int64) *lease {
	if l := s.leases.byID[id]; s.disk == nil || l != nil && l.Grant <= s.disk.shown.leases.granted {
		return l
	}
	return s.disk.shown.ended[id]
}

func (s *state) shownAlarms() *alarms {
	if s.disk != nil {
		return &s.disk.shown.alarms
	}
	return &s.alarms
}

func (s *state) shownMembers() []MemberAttributes {
	if s.disk != nil {
		return sortMembers(s.disk.shown.members)
	}
	return s.membersSorted()
}
