package kv

import "github.com/balsa-raft/balsa/internal/store/auth"

// Detach removes all state that ties the store to its cluster: member attributes, alarms and the primary lessor. Keys,
// leases, users and revisions are kept, but auth tokens become invalid. Call it before anything else uses the store. A
// disk error is reported by the next operation.
func (s *Store) Detach() {
	old := s.state
	s.state = newState()
	s.current, s.compacted, s.keyCount, s.bytes = old.current, old.compacted, old.keyCount, old.bytes
	s.leases, s.backend = old.leases, old.backend
	s.leases.lessor = Keeper{}
	if s.auth = old.auth; s.auth != nil {
		s.auth = s.auth.WithoutTokenKey()
	}
	if old.newHistory != nil { // an exact copy may get the same cluster ID
		s.newHistory = &NewHistoryStatus{DueFrom: old.newHistory.DueFrom}
	}
	// The alarms note exists only in a store that has had an alarm, so delete it.
	changed := []DiskNote{{Name: noteMembers}, {Name: noteAlarms}}
	if s.leases.empty() { // encodeNotes would skip that note, which names the old cluster's lessor
		changed = append(changed, DiskNote{Name: noteGrants})
	}
	_ = s.commitOffline(append(changed,
		s.encodeNotes(dirtyNotes{grants: true, history: true, auth: old.auth})...)) // the store records the error
}

// ForgetUsers deletes all users and roles, and disables authentication. Like Detach, call it before anything else uses
// the store.
func (s *Store) ForgetUsers() {
	if s.auth != nil {
		s.ReplaceUsers(emptyAuth)
	}
}

// ReplaceUsers replaces all users and roles, and the state of authentication, with the result of another store's Auth.
// Like Detach, call it before anything else uses the store.
func (s *Store) ReplaceUsers(users *auth.State) {
	old := s.auth
	s.auth = users
	_ = s.commitOffline(s.encodeNotes(dirtyNotes{auth: old})) // the store records the error
}

// commitOffline writes a change to the disk and makes it visible. The change was made outside Apply, while nothing else
// uses the store.
func (s *Store) commitOffline(changed []DiskNote) error {
	d := s.backend
	if d.unfinished {
		if err := d.undoUnfinished(); err != nil {
			return err
		}
	}
	d.visible.upToDate = false
	d.state.Current, d.state.Compacted = s.current, s.compacted
	d.backlog.add(d.state, d.end, changed, 0)
	if err := d.writeBacklog(); err != nil {
		return err
	}
	s.makeVisible()
	return nil
}
