package disk

import (
	"sync/atomic"
	"time"
)

// missCounter finds the reads that miss the page cache, by their duration.
type missCounter struct {
	total       atomic.Int64
	hits        atomic.Int64 // since the last miss
	areFrequent atomic.Bool
}

const (
	// A read from the page cache takes less than hitTimeMax, plus hitTimePerByte.
	hitTimeMax, hitTimePerByte = 200 * time.Microsecond, time.Nanosecond
	// missDistance is the number of reads within which a second miss must follow. A single slow read is more likely a
	// thread that was preempted.
	missDistance = 16
)

func (c *missCounter) record(took time.Duration, bytes int) {
	if took <= hitTimeMax+time.Duration(bytes)*hitTimePerByte {
		if c.hits.Add(1) == 4*missDistance {
			c.areFrequent.Store(false)
		}
		return
	}
	if c.total.Add(1); c.hits.Swap(0) < missDistance {
		c.areFrequent.Store(true)
	}
}

// CacheMisses implements kv.Disk.
func (s *store) CacheMisses() int64 { return s.dataDir.delays.misses.total.Load() }

// missDetector tells a scan whether it misses the page cache. It also counts the misses of concurrent reads.
type missDetector struct {
	s     *store
	seen  int64
	score int64
}

func (s *store) newMissDetector() missDetector { return missDetector{s: s, seen: s.CacheMisses()} }

// update records that n more items were read, and reports whether misses are frequent.
func (m *missDetector) update(n int) bool {
	misses := m.s.CacheMisses() - m.seen
	m.seen += misses
	m.score = min(max(m.score+misses*missDistance-int64(n), 0), 2*missDistance)
	return misses > 0 && m.score > missDistance
}
