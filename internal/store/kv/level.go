package kv

// LevelMax is the highest feature level that this version supports: see Command.Level.
const LevelMax = 4

// Level returns the feature level that a member needs to read the store's snapshot: see Command.Level. It is 2 once
// there has been a lease or an alarm, 3 once there has been an auth command or a command with a Caller, and 4 after a
// restore or a recovery. It never decreases, so members cannot be downgraded to a release that supports only a lower
// level.
func (s *Store) Level() int {
	if s.visibleNewHistory.Load() != nil {
		return 4
	}
	if s.visibleAuth.Load() != nil {
		return 3
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.leases.empty() && s.alarms.requests == 0 {
		return 1
	}
	return 2
}
