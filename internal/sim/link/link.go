// Package link models a network path with a distance and a bandwidth, and the TCP connections that share it.
//
// Its tests run hosts with their default settings over such links, and check their efficiency in simulated time:
// elections per failure, bytes sent per byte needed, round trips per operation, and latency beside a slow member.
package link

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/loop"
)

const (
	// queueMax is how much one stream puts into a bottleneck's queue, as TCP does until packets are dropped.
	queueMax     = 50 * time.Millisecond
	segmentBytes = 4 << 10
)

// Bottleneck is a FIFO queue in front of a limited bandwidth.
type Bottleneck struct {
	BytesPerSecond int64 // zero is unlimited
	free           time.Duration
}

// Wait returns how long new data would be queued.
func (b *Bottleneck) Wait(now time.Duration) time.Duration { return max(b.free-now, 0) }

// Pass queues bytes, and returns how long it takes until they have left.
func (b *Bottleneck) Pass(bytes int, now time.Duration) time.Duration {
	b.free = max(b.free, now) + b.cost(bytes)
	return b.free - now
}

func (b *Bottleneck) cost(bytes int) time.Duration {
	if b.BytesPerSecond == 0 {
		return 0
	}
	return time.Duration(bytes) * time.Second / time.Duration(b.BytesPerSecond)
}

// Stream delivers whole messages in order, so a large one blocks those behind it. Streams share a bottleneck segment by
// segment.
type Stream struct {
	Loop       *loop.Loop
	Bottleneck *Bottleneck
	Delay      time.Duration // one way

	queue   []message
	unsent  int
	blocked bool
	arrival time.Duration // of the last message, which a later one must not overtake if Delay falls
}

type message struct {
	unsent  int
	deliver func()
}

// Send calls deliver when a message of that size has arrived.
func (s *Stream) Send(bytes int, deliver func()) {
	s.queue, s.unsent = append(s.queue, message{bytes, deliver}), s.unsent+bytes
	if !s.blocked {
		s.pump()
	}
}

// Backlog returns how long a new message would wait behind this stream's own, at least.
func (s *Stream) Backlog() time.Duration { return s.Bottleneck.cost(s.unsent) }

func (s *Stream) pump() {
	for s.blocked = false; len(s.queue) > 0 && !s.blocked; {
		m := &s.queue[0]
		n := min(m.unsent, segmentBytes)
		m.unsent, s.unsent = m.unsent-n, s.unsent-n
		left := s.Bottleneck.Pass(n, s.Loop.Now)
		if m.unsent == 0 {
			s.arrival = max(s.arrival, s.Loop.Now+left+s.Delay)
			s.Loop.After(s.arrival-s.Loop.Now, m.deliver)
			s.queue = s.queue[1:]
		}
		if left > queueMax {
			s.blocked = true
			s.Loop.After(s.Bottleneck.cost(n)*left/queueMax, s.pump) // slower, the longer the queue is
		}
	}
}
