package health

import "time"

// cpuVerdict is separate from the verdict on the other components, because a lack of CPU names no proxy, and must not
// hide a stalled disk.
type cpuVerdict struct {
	verdict
	// lost is a leaky bucket of slow scheduling delays. Counting intervals would miss long pauses: each is only one.
	lost time.Duration
}

// pauseWeight is the most that one pause adds to the lost time.
func (m *Monitor) pauseWeight() time.Duration { return m.timeout / 2 }

func (m *Monitor) judgeCPU() {
	c, late, threshold := &m.cpu, m.own.Delays[CPU], 3*m.pauseWeight()
	c.lost = max(c.lost-m.interval()/4, 0)
	if m.exceedsLimit(CPU, late-OrdinaryDelay) {
		c.lost = min(c.lost+min(late, m.pauseWeight()), threshold+m.timeout/4)
	}
	if c.lost >= threshold {
		c.sustain(CPU)
	} else {
		c.update(None, None, &m.own.Delays, 0)
	}
}

// isExplainedByCPU reports whether repeated pauses can have caused a component's delay. They build up backlogs of any
// length, but do not stall a disk.
func (m *Monitor) isExplainedByCPU(c Component) bool {
	isPausedRepeatedly := m.cpu.lost > m.pauseWeight() && m.lateness() > OrdinaryDelay
	isDiskStalled := c <= StoreRead && m.own.Delays[c] >= m.timeout+2*m.lateness()
	return isPausedRepeatedly && !isDiskStalled
}

// lateness returns the longest recent scheduling delay.
func (m *Monitor) lateness() time.Duration { return m.windows[CPU].longest() }
