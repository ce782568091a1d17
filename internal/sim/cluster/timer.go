package cluster

import (
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// shardTimer steps a shard that has no input when host.Host.NextStep is due, as the shard's goroutine does in
// production. So an idle member skips ticks.
type shardTimer struct {
	due        time.Duration // by the member's clock
	skipping   bool          // due was more than a tick after the shard's last step
	generation uint64        // events cannot be canceled, so those of earlier generations do nothing
}

// SkipsTicks reports whether the member is idle, and has asked not to be stepped at its next tick.
func (m *Member) SkipsTicks() bool { return m.Up && m.timer.skipping }

// resetTimer must follow each step of the shard.
func (m *Member) resetTimer() {
	due := m.Host.NextStep()
	m.timer.skipping = due > m.Clock()+plan.Tick
	if due != m.timer.due {
		m.timer.due = due
		m.scheduleTimer()
	}
}

// clockChanged reschedules the timer after a jump or a change of rate, or it would fire late.
func (m *Member) clockChanged() {
	if m.Host != nil {
		m.scheduleTimer()
	}
}

func (m *Member) scheduleTimer() {
	m.timer.generation++
	incarnation, generation := m.Incarnation, m.timer.generation
	delay := m.realDuration(max(0, m.timer.due-m.Clock()))
	if m.Paused() {
		delay = min(m.PausedUntil-m.W.Now, plan.Tick) // a pause may end early
	}
	m.W.After(delay, func() {
		if m.Up && m.Incarnation == incarnation && m.timer.generation == generation {
			m.fireTimer()
		}
	})
}

func (m *Member) fireTimer() {
	if m.Paused() || m.Clock() < m.timer.due {
		m.scheduleTimer()
		return
	}
	m.timer.due = 0 // or resetTimer would not schedule the same time again
	m.receiveDigests()
	m.Step(host.PartShard)
}

// realDuration returns the simulated time in which the member's clock advances by d, rounded up.
func (m *Member) realDuration(d time.Duration) time.Duration { return d*1000/time.Duration(m.Rate) + 1 }

// countTicks advances Ticks independently of the shard. Otherwise the liveness checks would miss a shard that asks to
// be stepped too late.
func (m *Member) countTicks() {
	incarnation, steps := m.Incarnation, m.StepsShard
	m.W.After(m.realDuration(plan.Tick), func() {
		if !m.Up || m.Incarnation != incarnation {
			return
		}
		m.countTicks()
		if m.Paused() {
			return
		}
		m.Ticks++
		if m.SkipsTicks() && m.StepsShard == steps {
			m.observe() // the next step may send an overdue heartbeat before the checks see that it was missing
		}
	})
}

func (m *Member) leads() bool { return m.Group != nil && m.Group.Status().Role == raft.Leader }
