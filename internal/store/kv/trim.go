package kv

const (
	// trimPerStep is how many versions Trim removes from an idle disk: a few milliseconds of work.
	trimPerStep = 2048
	// trimPerBusyStep replaces it during writes. The disk counts as idle after trimIdleSteps steps without a write.
	trimPerBusyStep, trimIdleSteps = 8, 20
	// trimPercent is how many more versions Trim removes per 100 written. At 100 it would never catch up with a
	// backlog. A much higher value would slow down writes for a while after each compaction.
	trimPercent = 150
	// During writes, Trim waits until the debt reaches trimOwedMin, because each step starts with a seek. It removes at
	// most trimOwedMax versions per step.
	trimOwedMin, trimOwedMax = 1024, 8192
)

const (
	// trimAtOnceMax is how many versions are trimmed right after a compaction, so that a small one frees its space
	// without a call of Trim.
	trimAtOnceMax = 512
	// trimInlineBytes is the store size up to which Apply waits for that. The history of a larger store may not be
	// cached, and all writes would wait for the disk reads.
	trimInlineBytes = 64 << 20
)

// trimAtOnce trims after a compaction, unless a trim is in progress: the next step of that one may delete everything it
// has collected, which is slow.
func (s *Store) trimAtOnce() {
	d := s.backend
	switch {
	case d.debt.more || d.debt.starting:
	case !d.backlog.background || s.bytes-d.disk.Trimmed() <= trimInlineBytes:
		s.trimDisk(trimAtOnceMax)
	default:
		d.debt.starting = true
		go s.startTrim(d)
	}
}

// startTrim takes the step of trimAtOnce in the background.
func (s *Store) startTrim(d *backend) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.backend == d { // a restore may have replaced it
		s.trimDisk(trimAtOnceMax)
	}
	d.debt.starting = false
}

// Trim frees some of the versions that compactions have made obsolete, and reports whether more remain. A call takes a
// few milliseconds, so pause between calls.
//
// It removes more versions than were written since the last call. On busy CPUs it is rarely scheduled, so with a fixed
// step size the store would grow without bound.
func (s *Store) Trim() (more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := &s.backend.debt
	if t.starting {
		return true
	}
	if t.idle++; t.idle > trimIdleSteps || !t.more {
		t.owed += trimPerStep
	} else {
		t.owed += trimPerBusyStep
	}
	if t.owed < trimOwedMin {
		return true
	}
	n := min(t.owed, trimOwedMax)
	t.owed -= n
	more = s.trimDisk(n)
	if !more {
		t.owed = 0
	}
	return more
}

// TrimTo is Trim for a caller that waits: it reports whether all versions that a compaction at the revision has made
// obsolete are freed. A read in progress that needs some of them delays that.
func (s *Store) TrimTo(revision int64) (done bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trimDisk(trimOwedMax)
	return s.backend.debt.reached >= revision
}

// trimDebt tracks how many versions Trim must remove to keep up with writes.
type trimDebt struct {
	owed int  // versions
	idle int  // steps since the last write
	more bool // obsolete versions remained after the last step

	starting bool // startTrim has not finished

	// The floor is fixed until a pass has reached it. With frequent compactions, none would otherwise be known to end.
	floor, reached int64
}

func (t *trimDebt) wrote(versions int) { t.owed, t.idle = t.owed+(versions*trimPercent+99)/100, 0 }

// trimDisk removes up to n versions. The caller holds the lock.
func (s *Store) trimDisk(n int) (more bool) {
	//mutant:replace s.pins.floor(s.visible.compacted) s.visible.compacted kv-trim-done-despite-a-read
	d, floor := s.backend, s.pins.floor(s.visible.compacted)
	if floor < 0 || d.failed() != nil || !d.trimming.TryLock() {
		return false
	}
	defer d.trimming.Unlock()
	if !d.acquire() {
		return false
	}
	t := &d.debt
	if t.reached == t.floor {
		t.floor = floor
	}
	pass := t.floor
	s.mu.Unlock()
	more, err := d.trim(pass, n)
	s.mu.Lock()
	d.release()
	if err != nil {
		d.fail(err)
		t.more = false
		return false
	}
	if !more {
		t.reached = pass
	}
	t.more = more || pass < floor
	s.gauges.update(&s.state)
	return t.more
}

// trim is Disk.Trim for a compaction that may still be in the backlog. If the trim reached the disk first, it would
// miss changes, and a crash would leave a store that serves revisions whose versions are gone.
func (d *backend) trim(floor int64, n int) (more bool, err error) {
	//mutant:false kv-trim-before-compaction-is-written
	if d.disk.State().Compacted < floor {
		if err := d.writeBacklog(); err != nil {
			return false, err
		}
	}
	return d.disk.Trim(floor, n)
}
