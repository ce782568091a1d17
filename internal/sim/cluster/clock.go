package cluster

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
)

// Each member's clock runs at its own rate, which varies but stays within the drift that members are configured to
// assume (raft.Config.Lease). It keeps running while the process is paused. It stops while the host is suspended, and
// the process is notified when it resumes. It may also jump (package fault).

// ClockSegment is an interval in which a clock runs at a constant rate.
type ClockSegment struct {
	At    time.Duration // when it starts
	Shown time.Duration // the clock's reading at that time
	Rate  int64         // in thousandths of real time
}

func (m *Member) startClock() {
	m.Clocks, m.IsSuspended, m.RateHeld = nil, false, 0
	m.Rate = m.W.DrawRate()
	m.Clocks = append(m.Clocks, ClockSegment{At: m.W.Now, Rate: m.Rate})
}

// DrawRate draws a clock rate. It favors the fastest and the slowest, to test the drift bound at its extremes.
func (w *World) DrawRate() int64 {
	drift := w.Knobs.Drift
	return loop.Pick(w.Rand, 1000-drift, 1000+drift, 1000-drift+w.Rand.Int64N(2*drift+1))
}

// Clock returns the time that the process sees.
func (m *Member) Clock() time.Duration {
	last := m.Clocks[len(m.Clocks)-1]
	if m.W.Now < last.At {
		return last.Shown
	}
	return last.Shown + (m.W.Now-last.At)*time.Duration(last.Rate)/1000
}

// LastShown returns the last simulated time at which the clock read t or less.
func (m *Member) LastShown(t time.Duration) time.Duration {
	for i := len(m.Clocks) - 1; i >= 0; i-- {
		if c := m.Clocks[i]; c.Shown <= t {
			at := c.At + (t-c.Shown)*1000/time.Duration(c.Rate)
			if i+1 < len(m.Clocks) {
				at = min(at, m.Clocks[i+1].At) // it has jumped over t
			}
			return at
		}
	}
	return m.Started
}

// SetRate changes the clock's rate from now on, unless RateHeld pins it.
func (m *Member) SetRate(rate int64) {
	if m.W.Now < m.RateHeld {
		return
	}
	from := max(m.W.Now, m.Clocks[len(m.Clocks)-1].At)
	m.Clocks = append(m.Clocks, ClockSegment{At: from, Shown: m.Clock(), Rate: rate})
	m.Rate = rate
	m.clockChanged()
}

// Jump advances the clock at once.
func (m *Member) Jump(by time.Duration) {
	m.Clocks = append(m.Clocks, ClockSegment{At: m.W.Now, Shown: m.Clock() + by, Rate: m.Rate})
	m.clockChanged()
}

// Suspend stops the clock until the given time.
func (m *Member) Suspend(until time.Duration) {
	m.Clocks = append(m.Clocks, ClockSegment{At: until, Shown: m.Clock(), Rate: m.Rate})
	m.IsSuspended = true
}

// Resume ends a pause or a suspension early.
func (m *Member) Resume() {
	m.PausedUntil = min(m.PausedUntil, m.W.Now)
	if n := len(m.Clocks); m.Up && n > 0 {
		m.Clocks[n-1].At = min(m.Clocks[n-1].At, m.W.Now)
	}
}

// WokeAt returns when the clock last resumed from a suspension, up to time t, or zero if it never did.
func (m *Member) WokeAt(t time.Duration) time.Duration {
	for i := len(m.Clocks) - 1; i > 0; i-- {
		c, before := m.Clocks[i], m.Clocks[i-1]
		if stopped := before.Shown+(c.At-before.At)*time.Duration(before.Rate)/1000 > c.Shown; stopped && c.At <= t {
			return c.At
		}
	}
	return 0
}

// wakeUp notifies the process that its clock was suspended. If it still is, the process is notified again later.
func (m *Member) wakeUp() {
	if m.IsSuspended {
		if leader := m.W.Leader(); m.leads() && leader != nil && leader != m {
			m.W.Reach(record.DeposedWakes)
		}
		m.IsSuspended = m.W.Now < m.Clocks[len(m.Clocks)-1].At
		m.Host.Slept()
	}
}

// wallClock returns the wall-clock time at a start, in nanoseconds. Members derive their sequence numbers from it. It
// has advanced since the last start, but in one run in four it may also have been set back by hours.
func (m *Member) wallClock() uint64 {
	const base = uint64(1000 * time.Hour)
	t := base + uint64(m.W.Now) + uint64(m.Incarnation)
	if m.W.Knobs.SetBack {
		m.W.With(m.W.Stream(plan.OfWallClock, uint64(m.ID), uint64(m.Incarnation)), func() {
			if m.W.Chance(500) {
				t -= uint64(loop.Between(m.W.Rand, 0, 100*time.Hour))
			}
		})
	}
	return t
}
