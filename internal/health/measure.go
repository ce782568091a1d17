package health

import (
	"slices"
	"time"
)

// queue measures the delay of work that finishes in order. It times one position at a time.
type queue struct {
	awaited  uint64 // zero while the queue is empty
	since    time.Duration
	previous time.Duration // the last wait, if the queue has not been empty since
	shortest time.Duration // of the waits that ended in this interval; zero if none did
}

func (q *queue) track(queued, finished uint64, now time.Duration) {
	if q.awaited != 0 && finished >= min(q.awaited, queued) {
		q.awaited, q.previous = 0, max(now-q.since, 1)
		if q.shortest == 0 || q.previous < q.shortest {
			q.shortest = q.previous
		}
	}
	switch {
	case finished >= queued:
		q.previous = 0
	case q.awaited == 0:
		q.awaited, q.since = queued, now
	}
}

// endInterval returns the interval's delay.
func (q *queue) endInterval(now time.Duration) time.Duration {
	delay := q.shortest
	q.shortest = 0
	if delay == 0 && q.awaited != 0 {
		return max(now-q.since, q.previous) // the age alone would drop to zero whenever a position finishes
	}
	return delay
}

// window remembers the delays of the last intervals.
type window struct {
	latest  [2 * Intervals]time.Duration
	working [4]time.Duration // of the last intervals with work, however long ago
}

func (w *window) add(delay time.Duration) {
	push(w.latest[:], delay)
	switch {
	case delay >= time.Second:
		clear(w.working[:]) // once a stall has ended, it says nothing about the component's speed
	case delay > 0:
		push(w.working[:], delay)
	}
}

func push[T any](newestFirst []T, sample T) {
	copy(newestFirst[1:], newestFirst)
	newestFirst[0] = sample
}

func (w *window) longest() time.Duration { return slices.Max(w.latest[:]) }

// recent includes the last work of a component that is now idle, which would otherwise seem infinitely fast.
func (w *window) recent() time.Duration { return max(w.longest(), slices.Min(w.working[:])) }

// link measures the round trips of reports to one peer.
type link struct {
	sentAt       time.Duration // the last request
	isWaiting    bool
	waitingSince time.Duration
	roundTrip    time.Duration // the last one; zero before the first response

	// The shortest round trips of the current and the previous period.
	current, previous time.Duration
	periodEnd         time.Duration
}

func (l *link) sent(now time.Duration) {
	l.sentAt = now
	if !l.isWaiting {
		l.isWaiting, l.waitingSince = true, now
	}
}

func (l *link) responded(sentAt, now time.Duration) {
	l.roundTrip = max(now-sentAt, 1)
	l.isWaiting, l.waitingSince = sentAt < l.sentAt, now
}

// silence returns how long a response has been awaited without getting any.
func (l *link) silence(now time.Duration) time.Duration {
	if !l.isWaiting {
		return 0
	}
	return now - l.waitingSince
}

func (l *link) delay(now time.Duration) time.Duration { return max(l.roundTrip, l.silence(now)) }

// distance returns the round trip without queueing. It is zero during the first period.
func (l *link) distance() time.Duration { return min(l.current, l.previous) }

// updateDistance takes the last round trip as a sample. Under load the distance can only fall. Otherwise a leader would
// take its own queues for distance, and so would each successor.
func (l *link) updateDistance(isLoaded bool, now, period time.Duration) {
	sample := l.roundTrip
	if isLoaded && l.current != 0 {
		sample = min(sample, l.current)
	}
	if now >= l.periodEnd {
		l.previous, l.current, l.periodEnd = l.current, sample, now+period
	}
	l.current = min(l.current, sample)
}

// steadyDistance withholds a distance that has just changed. Members notice a change of all links at different times,
// and one of them would briefly seem nearer.
type steadyDistance struct {
	reference time.Duration
	intervals int // since the distance has been near reference
}

func (s *steadyDistance) update(distance time.Duration) time.Duration {
	s.intervals++
	if (distance - s.reference).Abs() > s.reference/4+2*time.Millisecond {
		s.reference, s.intervals = distance, 0
	}
	if s.intervals < 4*Intervals {
		return 0
	}
	return distance
}
