package disk

import "github.com/cockroachdb/pebble/v2"

// stepsOf returns the work that an iterator has done: its seeks, and the records that it has passed. Those include
// Pebble's tombstones and the records that they hide, which no caller sees.
func stepsOf(it *pebble.Iterator) int64 {
	stats := it.Stats()
	seeks := stats.ForwardSeekCount[pebble.InternalIterCall] + stats.ReverseSeekCount[pebble.InternalIterCall]
	return int64(seeks) + int64(stats.InternalStats.PointCount)
}

// closeCounted closes an iterator of a read, and adds its work to s.steps.
func (s *store) closeCounted(it *pebble.Iterator) error {
	s.steps.Add(stepsOf(it))
	return it.Close()
}
