// Package flow is the congestion control of a member's catch-up, from the log or from a snapshot. It has no I/O and no
// clock, because the Raft core uses it.
//
// TCP fills a link's queue until packets are dropped, which delays everything else on that link. A Window is based on
// delay instead, like TCP Vegas: it allows what the link delivers in its base round trip, and a little more.
package flow

import (
	"slices"
	"time"
)

// Time is a reading of the caller's monotonic clock.
type Time = time.Duration

const (
	// WindowMin and WindowMax bound a window, in bytes. WindowMax is below the size of the queues for snapshot chunks.
	WindowMin, WindowMax = 32 << 10, 6 << 20
	// ChunkMin and ChunkMax bound the result of ChunkBytes.
	ChunkMin, ChunkMax = 8 << 10, 256 << 10

	// chunksPerWindow keeps bursts short: other traffic waits behind a whole chunk.
	chunksPerWindow = 16
	// The queueing delay that a transfer may cause is 1/queueShare of the base round trip, but at least queueMin.
	queueShare, queueMin = 6, 7 * time.Millisecond
	// doublingTime is how fast a window grows while it causes no queue. Growing by the allowed delay alone would take
	// several seconds on a distant link.
	doublingTime = 200 * time.Millisecond
	// A delay of up to 1/jitterShare of the base round trip does not count as a queue.
	jitterShare = 16
)

// Window limits the bytes in flight to one receiver. The zero value is ready for use.
type Window struct {
	size     uint64
	base     Time    // the shortest round trip; zero before the first
	chunks   []chunk // in flight, oldest first
	inFlight uint64

	// While all chunks are late: since when, and the largest window that one of them would allow.
	lateSince Time
	lateSize  uint64
}

type chunk struct {
	end      uint64
	bytes    uint64
	inFlight uint64 // when it was sent, including itself
	sentAt   Time
}

// Size returns how many bytes may be in flight. The last chunk may exceed it.
func (w *Window) Size() uint64 { return max(w.size, WindowMin) }

// InFlight returns the bytes that were sent and not yet delivered.
func (w *Window) InFlight() uint64 { return w.inFlight }

// ChunkBytes returns the size for the next chunk.
func (w *Window) ChunkBytes() uint64 { return min(max(w.size/chunksPerWindow, ChunkMin), ChunkMax) }

// Sent records a chunk. end is any position that increases with each chunk, such as an offset or an index.
func (w *Window) Sent(end, bytes uint64, now Time) {
	w.inFlight += bytes
	w.chunks = append(w.chunks, chunk{end: end, bytes: bytes, inFlight: w.inFlight, sentAt: now})
}

// Delivered records that the receiver has everything up to a position.
func (w *Window) Delivered(end uint64, now Time) {
	n := 0
	for ; n < len(w.chunks) && w.chunks[n].end <= end; n++ {
		w.inFlight -= w.chunks[n].bytes
	}
	if n > 0 {
		w.resize(w.chunks[n-1], now)
		w.chunks = slices.Delete(w.chunks, 0, n)
	}
}

// Clone returns a copy that shares nothing with w.
func (w *Window) Clone() *Window {
	c := *w
	c.chunks = slices.Clone(w.chunks)
	return &c
}

func (w *Window) resize(c chunk, now Time) {
	took := max(now-c.sentAt, 1)
	if w.base == 0 || took < w.base {
		w.base = took
	}
	allowed := w.base + max(w.base/queueShare, queueMin)
	gain := float64(allowed) / float64(took)
	if took <= w.base+w.base/jitterShare {
		gain = max(gain, 1+float64(took)/float64(doublingTime))
	}
	size := uint64(float64(c.inFlight) * min(gain, 2)) // a traffic shaper passes the first burst at full speed
	switch {
	//mutant:true window-ignores-delay
	case took <= allowed:
		w.size, w.lateSince = min(max(w.size, size), WindowMax), 0
	case w.lateSince == 0:
		w.lateSince, w.lateSize = now, size
	default:
		w.lateSize = max(w.lateSize, size)
		if c.sentAt >= w.lateSince { // anything less than a whole round trip of late chunks is jitter
			w.shrink(took)
		}
	}
}

func (w *Window) shrink(took Time) {
	//mutant:false window-starves-behind-other-traffic
	if w.size <= WindowMin {
		w.base = took // the delay has another cause, such as a longer route, which must not starve this transfer
	}
	w.size, w.lateSince = max(w.size/2, min(w.size, w.lateSize)), 0
}
