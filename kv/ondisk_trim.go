package kv

const (
	// trimPerStep is how many versions Trim removes from a disk while nobody writes: about a millisecond.
	trimPerStep = 64
	// trimPerBusyStep is the same while others write, and trimQuiet after how many steps without a write they do not.
	trimPerBusyStep, trimQuiet = 8, 20
	// trimLead is how many more it removes for each hundred that were written. With a hundred it would never make up
	// for a backlog. With many more it would slow the writes for a while after each compaction.
	trimLead = 150
	// While others write it waits until it owes trimOwedLeast, because each step starts with a search. It removes up to
	// trimOwedMax at once.
	trimOwedLeast, trimOwedMax = 1024, 8192
)

// trimAtOnceMax is how many versions Apply trims itself after a compaction. So a client that has freed space finds it
// at once, if that was little work.
const trimAtOnceMax = 512

// trimAtOnce leaves a trim in progress alone: its next step may delete all that it has found, which takes long.
func (s *Store) trimAtOnce() {
	if t := &s.disk.debt; !t.more {
		t.more = s.trimDisk(trimAtOnceMax)
	}
}

// trimOwed is Trim for a store on a disk. It removes more versions than were written since the last call. On busy
// CPUs it is rarely scheduled, and with steps of one size the store would grow for ever.
func (s *Store) trimOwed() (more bool) {
	t := &s.disk.debt
	if t.quiet++; t.quiet > trimQuiet || !t.more {
		t.owed += trimPerStep
	} else if t.owed += trimPerBusyStep; t.owed < trimOwedLeast {
		return true
	}
	n := min(t.owed, trimOwedMax)
	t.owed -= n
	if t.more = s.trimDisk(n); !t.more {
		t.owed = 0
	}
	return t.more
}

// trimDebt is what Trim has to do for the versions that were written.
type trimDebt struct {
	owed  int  // versions
	quiet int  // steps since the last write
	more  bool // the last step has left some
}

func (t *trimDebt) wrote(versions int) { t.owed, t.quiet = t.owed+(versions*trimLead+99)/100, 0 }

// trimDisk removes up to n versions. The caller holds the lock.
func (s *Store) trimDisk(n int) (more bool) {
	d, floor := s.disk, s.pins.floor(s.shown.compacted)
	if floor < 0 || d.failed() != nil || !d.trimming.TryLock() {
		return false
	}
	defer d.trimming.Unlock()
	if !d.hold() {
		return false
	}
	s.mu.Unlock()
	more, err := d.disk.Trim(floor, n)
	s.mu.Lock()
	d.release()
	if err != nil {
		d.fail(err)
		return false
	}
	s.glance.take(&s.state)
	return more
}
