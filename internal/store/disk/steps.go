package disk

import "github.com/cockroachdb/pebble/v2"

// stepsPerSeek is the cost of a seek, in iterator steps.
const stepsPerSeek = 8

// stepsOf returns the work that an iterator has done: its seeks, and the records that it has passed. Those include
// Pebble's tombstones and the records that they hide, which no caller sees.
func stepsOf(it *pebble.Iterator) int64 {
	stats := it.Stats()
	return stepsIn(&stats)
}

func stepsIn(stats *pebble.IteratorStats) int64 {
	seeks := stats.ForwardSeekCount[pebble.InternalIterCall] + stats.ReverseSeekCount[pebble.InternalIterCall]
	return int64(seeks) + int64(stats.InternalStats.PointCount)
}

// closeCounted closes an iterator of a read, and records its work.
func (s *store) closeCounted(it *pebble.Iterator) error {
	const call = pebble.InterfaceCall
	stats := it.Stats()
	steps := stepsIn(&stats)
	s.steps.Add(steps)
	calls := stats.ForwardSeekCount[call] + stats.ReverseSeekCount[call] +
		stats.ForwardStepCount[call] + stats.ReverseStepCount[call]
	if wasted := steps - stepsPerSeek*int64(calls); wasted >= garbageMin {
		s.tombstoneSteps.Add(wasted)
	}
	return it.Close()
}
