package cluster

import (
	"sync/atomic"
	"time"
)

// SlowDisk delays each fsync and fdatasync of a process.
type SlowDisk struct {
	delay    atomic.Int64 // nanoseconds
	injected delayMeter
}

// SetDelay sets the time that is added to each later fsync.
func (d *SlowDisk) SetDelay(delay time.Duration) { d.delay.Store(int64(delay)) }

// MeanDelay returns the mean of the actual delays, which are longer if timers fire late. It is zero without an fsync.
func (d *SlowDisk) MeanDelay() time.Duration { return d.injected.mean() }

// delayMeter injects delays, and measures their actual length.
type delayMeter struct{ count, nanos atomic.Int64 }

func (m *delayMeter) wait(start time.Time, delay time.Duration) {
	time.Sleep(delay - time.Since(start))
	m.nanos.Add(int64(time.Since(start)))
	m.count.Add(1)
}

func (m *delayMeter) mean() time.Duration {
	return time.Duration(m.nanos.Load() / max(m.count.Load(), 1))
}
