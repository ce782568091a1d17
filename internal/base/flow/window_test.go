package flow

import (
	"math/rand/v2"
	"testing"
	"time"
)

const ms = time.Millisecond

// link is a bottleneck with an unlimited queue, and senders that always have data.
type link struct {
	windows   []*Window // one, unless a test sets them
	noise     noise     // may be nil
	now, free Time
	acks      []ack
	sent      uint64
	bytes     uint64 // sent
}

type ack struct {
	at     Time
	window *Window
	end    uint64
}

// run returns the share of the link's rate that was used, and the longest wait in its queue.
func (l *link) run(length, roundTrip Time, mbit uint64) (used float64, queued Time) {
	if l.windows == nil {
		l.windows = []*Window{{}}
	}
	busy := Time(0)
	for end := l.now + length; l.now < end; {
		for _, w := range l.windows {
			for w.InFlight() < w.Size() {
				queued = max(queued, l.free-l.now)
				busy += l.send(w, roundTrip, mbit)
			}
		}
		next := l.acks[0]
		l.acks = l.acks[1:]
		l.now = max(l.now, next.at)
		next.window.Delivered(next.end, l.now)
	}
	return float64(busy) / float64(length), queued
}

// send returns the time that the next chunk takes in the bottleneck.
func (l *link) send(w *Window, roundTrip Time, mbit uint64) Time {
	cost := Time(w.ChunkBytes() * 8000 / mbit)
	l.free = max(l.free, l.now) + cost
	at := l.free + roundTrip
	if l.noise != nil {
		at += l.noise(l.free)
	}
	l.sent++
	l.bytes += w.ChunkBytes()
	l.acks = append(l.acks, ack{at, w, l.sent})
	w.Sent(l.sent, w.ChunkBytes(), l.now)
	return cost
}

// TestWindowFollowsTheLink: one transfer fills a link that keeps changing, and keeps its queue short.
func TestWindowFollowsTheLink(t *testing.T) {
	var l link
	for _, c := range []struct {
		roundTrip Time
		mbit      uint64
		queueMax  Time
	}{
		{40 * ms, 100, 16 * ms},
		{40 * ms, 20, 20 * ms},
		{300 * ms, 100, 110 * ms},
		{2 * ms, 1000, 14 * ms},
	} {
		l.run(15*time.Second, c.roundTrip, c.mbit)
		if used, queued := l.run(5*time.Second, c.roundTrip, c.mbit); used < 0.95 || queued > c.queueMax {
			t.Errorf("%+v: uses %.2f of the link, and queues for %v", c, used, queued)
		}
	}
}

func TestWindowStartsWithoutOvershoot(t *testing.T) {
	var l link
	if used, queued := l.run(2*time.Second, 40*time.Millisecond, 100); used < 0.8 || queued > 16*time.Millisecond {
		t.Errorf("uses %.2f of the link, and queues for %v", used, queued)
	}
}

func TestWindowOpensOnADistantLink(t *testing.T) {
	var l link
	l.run(3*time.Second, 300*time.Millisecond, 10_000)
	if size := l.windows[0].Size(); size != WindowMax {
		t.Errorf("the window has %d bytes", size)
	}
}

// noises are delays that no sender causes. On a quiet link, TestWindowDoesNotCollapse takes 1.3 s.
var noises = []struct {
	name              string
	make              func(*rand.Rand) noise
	tookMax, queueMax Time
}{
	{"jitter of 20 ms", func(r *rand.Rand) noise { return wandering(r, 20*ms, 1) }, 2000 * ms, 120 * ms},
	{"jitter of 40 ms", func(r *rand.Rand) noise { return wandering(r, 40*ms, 1) }, 2400 * ms, 180 * ms},
	{"slow jitter of 20 ms", func(r *rand.Rand) noise { return wandering(r, 20*ms, 100*ms) }, 2600 * ms, 120 * ms},
	{"slow jitter of 50 ms", func(r *rand.Rand) noise { return wandering(r, 50*ms, 100*ms) }, 3600 * ms, 200 * ms},
	{"receiver slower by 6 ms", func(r *rand.Rand) noise { return stepping(r, 6*ms) }, 1600 * ms, 16 * ms},
	{"receiver slower by 15 ms", func(r *rand.Rand) noise { return stepping(r, 15*ms) }, 1700 * ms, 35 * ms},
	{"receiver pauses", func(r *rand.Rand) noise { return pausing(r, 60*ms, 300*ms) }, 1600 * ms, 150 * ms},
}

// noise returns the delay behind the bottleneck at a time.
type noise func(now Time) Time

func pausing(r *rand.Rand, length, period Time) noise {
	phase := upTo(r, period)
	return func(now Time) Time { return max(length-(now+phase)%period, 0) }
}

func upTo(r *rand.Rand, t Time) Time { return Time(r.Int64N(int64(t))) }

// wandering keeps each delay for a random time.
func wandering(r *rand.Rand, delayMax, lengthMax Time) noise {
	var delay, until Time
	return func(now Time) Time {
		if now > until {
			delay, until = upTo(r, delayMax), now+upTo(r, lengthMax)
		}
		return delay
	}
}

// stepping adds a delay from some time in the first second on.
func stepping(r *rand.Rand, delay Time) noise {
	from := 5*ms + upTo(r, time.Second>>r.IntN(8))
	return func(now Time) Time {
		if now < from {
			return 0
		}
		return delay
	}
}

// TestWindowDoesNotCollapse sends what the link delivers in a second. It then checks that the queue stays bounded.
func TestWindowDoesNotCollapse(t *testing.T) {
	for _, n := range noises {
		var slowest, longestQueue Time
		for seed := range uint64(100) {
			l := link{noise: n.make(rand.New(rand.NewPCG(seed, 0)))}
			for l.bytes < 12.5e6 {
				l.run(10*ms, 40*ms, 100)
			}
			slowest = max(slowest, l.now)
			_, queued := l.run(10*time.Second, 40*ms, 100)
			longestQueue = max(longestQueue, queued)
		}
		if slowest > n.tookMax || longestQueue > n.queueMax {
			t.Errorf("%s: takes up to %v, and queues for up to %v", n.name, slowest, longestQueue)
		}
	}
}

// TestWindowFollowsALongerRoute: no step of the round trip leaves the window stuck between its bounds.
func TestWindowFollowsALongerRoute(t *testing.T) {
	for _, from := range []Time{2 * ms, 10 * ms, 40 * ms, 100 * ms} {
		for to := from; to < 2*from+15*ms; to += max(from/20, ms) {
			for _, jitter := range []Time{1, 3 * ms} {
				l := link{noise: wandering(rand.New(rand.NewPCG(1, 0)), jitter, 1)}
				l.run(5*time.Second, from, 100)
				l.run(20*time.Second, to, 100)
				if used, _ := l.run(10*time.Second, to, 100); used < 0.85 {
					t.Errorf("from %v to %v, with a jitter of %v: uses %.2f of the link", from, to, jitter, used)
				}
			}
		}
	}
}

// TestWindowFollowsANoisyRoute: no two drains there find the same delay.
func TestWindowFollowsANoisyRoute(t *testing.T) {
	var l link
	l.run(5*time.Second, 10*ms, 100)
	l.noise = wandering(rand.New(rand.NewPCG(1, 0)), 40*ms, 100*ms)
	l.run(5*time.Second, 100*ms, 100)
	if used, _ := l.run(10*time.Second, 100*ms, 100); used < 0.8 {
		t.Errorf("uses %.2f of the link", used)
	}
}

// TestWindowsShareALink: a window must not take the other's queue for its base again and again.
func TestWindowsShareALink(t *testing.T) {
	var l link
	for range 2 {
		l.windows = append(l.windows, &Window{})
		l.run(time.Second, 40*ms, 100)
	}
	if used, queued := l.run(time.Minute, 40*ms, 100); used < 0.95 || queued > 30*ms {
		t.Errorf("they use %.2f of the link, and queue for %v", used, queued)
	}
}
