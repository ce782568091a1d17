package pebblefmt

import "github.com/cockroachdb/pebble/v2"

// scheduler is Pebble's default compaction scheduler without its ticker, which wakes an idle process ten times per
// second. A compaction waits only while another runs, so it starts when that ends, or when a flush raises the limit.
type scheduler struct {
	*pebble.ConcurrencyLimitScheduler
	db pebble.DBForCompaction
}

// newScheduler returns a scheduler for one call of pebble.Open.
func newScheduler() *scheduler {
	return &scheduler{ConcurrencyLimitScheduler: pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()}
}

// Register implements pebble.CompactionScheduler.
func (s *scheduler) Register(goroutines int, db pebble.DBForCompaction) {
	s.db = db
	s.ConcurrencyLimitScheduler.Register(goroutines, db)
}

// UpdateGetAllowedWithoutPermission is called after each flush. It takes a free slot and releases it, which starts the
// compactions that wait.
func (s *scheduler) UpdateGetAllowedWithoutPermission() {
	if s.db.GetAllowedWithoutPermission() <= 1 {
		return
	}
	if isFree, slot := s.TrySchedule(); isFree {
		go slot.Done() // it needs the DB's mutex, which the caller holds
	}
}
