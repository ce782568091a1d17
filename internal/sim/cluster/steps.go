package cluster

import (
	"errors"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/loop"
)

func (m *Member) Paused() bool { return m.W.Now < m.PausedUntil }

// scheduleRest periodically steps host.PartRest: the log's idle work and the scrubber.
func (m *Member) scheduleRest() {
	incarnation, pause := m.Incarnation, 20*time.Second
	if m.Disk.Rotten {
		pause = 4 * time.Second // otherwise few repairs would finish during the fault phase
	}
	m.W.After(loop.Between(m.rand, 0, pause), func() {
		if m.Up && m.Incarnation == incarnation {
			if !m.Paused() && !m.stuck(host.PartRest) {
				m.Step(host.PartRest)
			}
			if m.Up {
				m.scheduleRest()
			}
		}
	})
}

// Wake schedules a step for each component that has work.
func (m *Member) Wake() {
	for p := host.PartShard; m.Up && p < host.PartCount; p++ {
		switch {
		case m.due[p]:
		case !m.Host.Idle(p):
			m.due[p] = true
			m.schedule(p, m.delay(p))
		case p == host.PartSender && m.Host.Sending():
			m.due[p] = true
			m.schedule(p, m.delay(p)+loop.Between(m.rand, 0, 400*time.Millisecond))
		}
	}
}

// schedule steps a component after the delay, or later if it is paused or blocked then.
func (m *Member) schedule(p host.Part, delay time.Duration) {
	incarnation := m.Incarnation
	m.W.After(delay, func() {
		switch {
		case !m.Up || m.Incarnation != incarnation:
		case m.Paused():
			m.schedule(p, m.PausedUntil-m.W.Now)
		case m.Held[p]:
			m.schedule(p, stallPoll)
		case m.stuck(p):
			m.schedule(p, min(stallPoll, m.StuckUntil-m.W.Now))
		default:
			m.due[p] = false
			m.Step(p)
		}
	})
}

// stallPoll is the interval at which a blocked component is polled.
const stallPoll = 200 * time.Millisecond

// stuck reports whether a component is blocked, by a scene or by a stalled disk.
func (m *Member) stuck(p host.Part) bool {
	return m.Held[p] || m.W.Now < m.StuckUntil && (writesDisk(p) || readsDisk(p) && !m.StuckButReads)
}

// writesDisk reports whether a component's step waits for disk writes or syncs.
func writesDisk(p host.Part) bool {
	switch p {
	case host.PartWriter, host.PartPreparer, host.PartRest, host.PartSnapshotter, host.PartReceiver:
		return true
	}
	return false
}

func readsDisk(p host.Part) bool { return p == host.PartReader || p == host.PartSender }

// delay draws the latency of a component's next step.
func (m *Member) delay(p host.Part) time.Duration {
	r := m.rand
	if p == host.PartSnapshotter && m.W.Embedder != nil {
		// Long enough for an embedder's state machine to apply commands between the Snapshot call and the write.
		return loop.Between(r, 0, loop.Pick(r, 10*time.Millisecond, 2*time.Second))
	}
	switch p {
	case host.PartWriter, host.PartReader, host.PartPreparer, host.PartSnapshotter, host.PartSender, host.PartReceiver:
		if m.Disk.Takes > 0 {
			return m.Disk.Takes
		}
		if m.W.Now < m.Disk.SlowUntil {
			return loop.Between(r, 0, m.Disk.Slow)
		}
		return loop.Between(r, 100*time.Microsecond, 10*time.Millisecond)
	case host.PartApplier:
		if m.W.Now < m.SlowMachine {
			return loop.Between(r, 0, 5*time.Second)
		}
	}
	return loop.Between(r, 10*time.Microsecond, 2*time.Millisecond)
}

// Step steps one component, and calls the hooks that check the result.
func (m *Member) Step(p host.Part) {
	was := m.W.Rand
	m.W.Rand = m.rand
	defer func() { m.W.Rand, m.Part = was, host.PartCount }()
	m.W.Mix(uint64(m.ID), uint64(p))
	if p == host.PartReader {
		m.W.Report.Loads++
	}
	for _, f := range m.W.Hooks.Steps {
		if f(m, p); !m.Up || m.W.Failure != nil {
			return
		}
	}
	m.Part = p
	if p == host.PartShard {
		m.StepsShard++
		m.wakeUp()
	}
	m.Guard(func() { m.Host.Step(p, m.Clock()) })
	if !m.Up || m.W.Failure != nil {
		return
	}
	if p == host.PartShard {
		m.resetTimer()
		m.observe()
	}
	for _, f := range m.W.Hooks.Stepped {
		if f(m, p); !m.Up {
			return
		}
	}
	if m.checkStopped(); !m.Up {
		return
	}
	for _, f := range m.W.Hooks.Polls {
		f(m)
	}
	m.Wake()
}

// observe records the status that the member reports.
func (m *Member) observe() {
	s := m.Group.Status().Status
	m.W.RecordStatus(m.ID, m.Incarnation, s)
	for _, f := range m.W.Hooks.Observes {
		f(m, s)
	}
}

// checkStopped handles a member that has stopped itself. That is allowed after a disk failure, and it is then
// restarted.
func (m *Member) checkStopped() {
	err := errors.Join(m.Host.Err(), m.Group.Err())
	if err == nil || m.stopped {
		return
	}
	if m.isHandled(err) {
		return
	}
	m.stopped = true
	if !m.isExcused(err) && !m.DiskFailed {
		m.W.Fail("Fail Stop", "n%d has stopped although its disk did not fail: %v", m.ID, err)
		return
	}
	incarnation := m.Incarnation
	m.W.After(loop.Between(m.W.Rand, 0, 10*time.Second), func() {
		if m.Up && m.Incarnation == incarnation {
			m.Die(Death{Power: m.W.Chance(500), Keep: m.W.Rand.Float64()})
			m.Restart()
		}
	})
}

// interleave occasionally steps the shard while another component waits for the disk. In production the shard has its
// own goroutine.
func (m *Member) interleave() {
	if m.Host == nil || m.Nested || m.Part == host.PartShard || !m.W.Chance(100) {
		return
	}
	part := m.Part
	m.Nested = true
	m.Step(host.PartShard)
	m.Part, m.Nested = part, false
	if !m.Up {
		panic(Died{})
	}
}

// StepUntilIdle steps a host that is not a member of the run, until it has no work left.
func StepUntilIdle(h *host.Host, now time.Duration) {
	h.Step(host.PartShard, now)
	for again := true; again; {
		again = false
		for p := host.PartShard; p < host.PartCount; p++ {
			if !h.Idle(p) { // PartRest is always idle
				h.Step(p, now)
				again = true
			}
		}
	}
}
