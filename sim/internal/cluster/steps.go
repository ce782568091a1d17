package cluster

import (
	"errors"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
)

func (m *Member) Paused() bool { return m.W.Now < m.PausedUntil }

// scheduleTick steps the shard whenever the member's clock has gone on by a tick.
func (m *Member) scheduleTick() {
	incarnation := m.Incarnation
	m.W.After(plan.Tick*1000/time.Duration(m.Rate)+1, func() {
		if m.Up && m.Incarnation == incarnation {
			if !m.Paused() {
				m.Ticks++
				m.receiveDigests()
				m.Step(host.PartShard)
			}
			if m.Up {
				m.scheduleTick()
			}
		}
	})
}

// scheduleRest lets the log settle and the scrubber read now and then (host.PartRest).
func (m *Member) scheduleRest() {
	incarnation, pause := m.Incarnation, 20*time.Second
	if m.Disk.Rotten {
		pause = 4 * time.Second // or few repairs would end while faults last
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

// Wake schedules a step of each part that has something to do.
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

// schedule steps a part after the delay, or later if it cannot work by then.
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

// stallPoll is how long a part that cannot work waits until it looks again.
const stallPoll = 200 * time.Millisecond

// stuck reports whether a part cannot work, because a scene holds it or because it waits for a stuck disk.
func (m *Member) stuck(p host.Part) bool {
	return m.Held[p] || m.W.Now < m.StuckUntil && (writesDisk(p) || readsDisk(p) && !m.StuckButReads)
}

// writesDisk reports whether a part, while it works, waits for the disk to write or sync.
func writesDisk(p host.Part) bool {
	switch p {
	case host.PartWriter, host.PartPreparer, host.PartRest, host.PartSnapshotter, host.PartReceiver:
		return true
	}
	return false
}

func readsDisk(p host.Part) bool { return p == host.PartReader || p == host.PartSender }

// delay draws how long a part takes to come to its work, or to do it.
func (m *Member) delay(p host.Part) time.Duration {
	r := m.rand
	if p == host.PartSnapshotter && m.W.Embedder != nil {
		// Long enough for an embedder's state machine to apply commands between Snapshot and the writing.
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

// Step lets a part do its work, and looks at what has come of it.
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

// checkStopped looks whether the member has stopped by itself. It may, if its disk has failed; then it is restarted.
func (m *Member) checkStopped() {
	err := errors.Join(m.Host.Err(), m.Group.Err())
	if err == nil || m.stopped {
		return
	}
	if m.isDealtWith(err) {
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

// interleave now and then lets the shard work while another part waits for the disk, as it does on its own
// goroutine outside of the simulator.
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

// StepUntilIdle steps a host that is no member of the run, until it has no work left.
func StepUntilIdle(h *host.Host, now time.Duration) {
	h.Step(host.PartShard, now)
	for again := true; again; {
		again = false
		for p := host.PartShard; p < host.PartCount; p++ {
			if !h.Idle(p) { // the rest is always idle
				h.Step(p, now)
				again = true
			}
		}
	}
}
