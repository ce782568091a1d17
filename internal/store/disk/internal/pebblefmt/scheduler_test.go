package pebblefmt

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// backloggedDB always has a compaction that waits.
type backloggedDB struct{ limit, started int }

func (d *backloggedDB) GetAllowedWithoutPermission() int { return d.limit }

func (d *backloggedDB) GetWaitingCompaction() (bool, pebble.WaitingCompaction) {
	return true, pebble.WaitingCompaction{}
}

func (d *backloggedDB) Schedule(pebble.CompactionGrantHandle) bool {
	d.started++
	return true
}

func TestSchedulerStartsCompactionsOnEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, s := &backloggedDB{limit: 1}, newScheduler()
		s.Register(2, db)
		defer s.Unregister()
		expect := func(after string, want int) {
			t.Helper()
			if synctest.Wait(); db.started != want {
				t.Fatalf("%d compactions have started after %s, want %d", db.started, after, want)
			}
		}
		time.Sleep(time.Second)
		expect("an idle second", 0)
		_, first := s.TrySchedule()
		db.limit = 2
		s.UpdateGetAllowedWithoutPermission()
		expect("a flush that raised the limit", 1)
		s.UpdateGetAllowedWithoutPermission()
		expect("a flush at the limit", 1)
		first.Done()
		expect("the end of a compaction", 2)
	})
}
