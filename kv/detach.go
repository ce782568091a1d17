package kv

// Detach forgets the cluster in which the store was: what its members have published, their alarms, and which of
// them keeps the leases. Keys, leases, users and revisions stay, though not the tokens that users have. It is called
// before anything else uses the store. If the store is on a disk that fails, so does what comes next.
func (s *Store) Detach() {
	was := s.state
	s.state = newState()
	s.current, s.compacted, s.keys, s.changes, s.bytes = was.current, was.compacted, was.keys, was.changes, was.bytes
	s.leases, s.disk = was.leases, was.disk
	s.leases.keeper = Keeper{}
	if s.auth = was.auth; s.auth != nil {
		s.auth = s.auth.WithoutTokenKey()
	}
	// A note about alarms says that there has been one, so it is removed.
	changed := []DiskNote{{Name: noteMembers}, {Name: noteAlarms}}
	if s.leases.empty() { // write leaves that note alone, with the old cluster's lessor in it
		changed = append(changed, DiskNote{Name: noteGrants})
	}
	_ = s.settle(append(changed, s.write(notes{grants: true, auth: was.auth})...)) // the error is kept
}

// ForgetUsers forgets all users and roles, and turns authentication off. It is called as Detach is.
func (s *Store) ForgetUsers() {
	was := s.auth
	if was == nil {
		return
	}
	s.auth = nobody
	_ = s.settle(s.write(notes{auth: was})) // the error is kept
}

// settle has readers see a state that was changed while nothing else uses the store. On a disk it commits that.
func (s *Store) settle(changed []DiskNote) error {
	if d := s.disk; d != nil {
		if d.unfinished {
			if err := d.undoUnfinished(); err != nil {
				return err
			}
		}
		d.shown.current = false
		d.state.Current, d.state.Compacted = s.current, s.compacted
		d.backlog.add(d.state, d.end, changed, 0)
		if err := d.writeBacklog(); err != nil {
			return err
		}
	}
	s.show()
	return nil
}

// OnDisk returns the store as what Open has returned, and false if the store is in memory.
func (s *Store) OnDisk() (DurableStore, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return DurableStore{s}, s.disk != nil
}
