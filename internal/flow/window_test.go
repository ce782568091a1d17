package flow

import (
	"testing"
	"time"
)

// link is a bottleneck with an unlimited queue, and a sender that always has data.
type link struct {
	window    Window
	now, free Time
	acks      []Time
	sent      uint64
}

// run returns the share of the link's rate that was used, and the longest wait in its queue.
func (l *link) run(length, roundTrip Time, mbit uint64) (used float64, queued Time) {
	busy := Time(0)
	for end := l.now + length; l.now < end; {
		for w := &l.window; w.InFlight() < w.Size(); {
			cost := Time(w.ChunkBytes() * 8000 / mbit)
			queued, busy = max(queued, l.free-l.now), busy+cost
			l.free = max(l.free, l.now) + cost
			l.acks = append(l.acks, l.free+roundTrip)
			l.sent++
			w.Sent(l.sent, w.ChunkBytes(), l.now)
		}
		l.now, l.acks = max(l.now, l.acks[0]), l.acks[1:]
		l.window.Delivered(l.sent-uint64(len(l.acks)), l.now)
	}
	return float64(busy) / float64(length), queued
}

// TestWindowFollowsTheLink: one transfer fills a link that keeps changing, and keeps its queue short.
func TestWindowFollowsTheLink(t *testing.T) {
	const ms = time.Millisecond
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
	if size := l.window.Size(); size != WindowMax {
		t.Errorf("the window has %d bytes", size)
	}
}
