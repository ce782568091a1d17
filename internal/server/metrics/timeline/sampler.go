package timeline

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
)

const (
	// beatInterval is how often the sampler checks that the process runs. A pause is underestimated by up to this much.
	beatInterval = 200 * time.Millisecond
	// slowThreshold is the minimum duration of a pause, fsync, apply or round trip that is recorded as an event.
	slowThreshold = 500 * time.Millisecond
	// stallThreshold is the minimum write latency, or time without a leader, that counts as a stall.
	stallThreshold = time.Second
	// clockJumpThreshold is the minimum wall clock step that is recorded as an event.
	clockJumpThreshold = 2 * time.Second
)

// sampler adds a point every fineInterval, and derives events from it. It calls nothing that can block, so if it runs
// late, the whole process did.
type sampler struct {
	*Recorder
	lastPause Event
}

func (s *sampler) run(ctx context.Context) {
	for {
		if s.beat(time.Now()) {
			s.sample()
		}
		if !wakeup.Wait(ctx, beatInterval) {
			s.sample()
			return
		}
	}
}

// beat detects pauses and clock jumps, and reports whether a sample is due.
func (s *sampler) beat(now time.Time) (due bool) {
	s.mu.Lock()
	previous := s.lastBeat
	if previous.IsZero() {
		previous = now
	}
	elapsed := now.Sub(previous)
	pause := elapsed - beatInterval
	s.lastBeat, s.pause = now, max(s.pause, pause)
	due = now.Sub(s.last.at) > fineInterval-beatInterval/2
	s.mu.Unlock()

	if pause >= slowThreshold {
		s.lastPause = Event{At: now.Add(-pause), Kind: Pause, Duration: pause, Peak: pause}
		s.Record(s.lastPause)
	}
	// Round strips the monotonic reading.
	if jump := now.Round(0).Sub(previous.Round(0)) - elapsed; jump.Abs() >= clockJumpThreshold {
		s.Record(Event{Kind: ClockJump, Peak: jump})
	}
	return due
}

func (s *sampler) sample() {
	s.mu.Lock()
	now := s.read()
	latest := now.since(&s.last)
	latest.pause = s.pause
	s.samples, s.last, s.pause = push(s.samples, latest, finePointsMax), now, 0
	w := aggregate(latest)
	p := newPoint(now.at, w, s.size)
	s.tiers.addSample(p)
	s.queue(appendPoint(nil, recordSample, p))
	s.mu.Unlock()
	s.recordDelays(now.at, w)
}

// recordDelays records what was slow in the sample that ends now.
func (s *sampler) recordDelays(now time.Time, w Window) {
	// A delay is observed when it ends, which is at an unknown time within the sample.
	uncertainty := min(w.Span, fineInterval)
	delay := func(kind Kind, member uint64, peak time.Duration) Event {
		return Event{At: now.Add(-uncertainty/2 - peak), Kind: kind, Member: member, Duration: peak, Peak: peak}
	}
	if w.Write.Max >= stallThreshold || w.Failures > 0 {
		e := delay(SlowWrites, 0, max(w.Write.Max, w.Failed.Max))
		e.Peak, e.Failures = w.Write.Max, w.Failures
		s.Record(e)
	}
	delays := []Event{delay(SlowFsync, 0, w.Fsync.Max), delay(SlowApply, 0, w.Apply.Max)}
	for peer, l := range w.RTT {
		delays = append(delays, delay(SlowPeer, peer, l.Max))
	}
	for _, e := range delays {
		// Whatever was in flight during a pause seems slow, and would put the blame on the disk or a peer.
		paused := e.Peak < 2*s.lastPause.Peak+beatInterval && s.lastPause.overlaps(e.At, e.end(), fineInterval)
		if e.Peak >= slowThreshold && !paused {
			s.Record(e)
		}
	}
}
