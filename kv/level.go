package kv

// LevelMax is the highest level that this version reads: see Command.Level.
const LevelMax = 3

// Level says which members can read the store's snapshot, as Command.Level does for a command. It is 2 once there
// has been a lease or an alarm, and 3 once there has been a command about users or with a Caller. It never falls:
// members that know only a lower level cannot come back.
func (s *Store) Level() int {
	if s.shownAuth.Load() != nil {
		return 3
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.leases.empty() && s.alarms.requests == 0 {
		return 1
	}
	return 2
}
