// Package flow is the congestion control of a member's catch-up, from the log or from a snapshot. It has no I/O and no
// clock, because the Raft core uses it.
//
// TCP fills a link's queue until packets are dropped, which delays everything else on that link. A Window is based on
// delay instead, like TCP Vegas: it allows what the link delivers in its base round trip, and a little more.
//
// Not every delay is a queue that the window has caused. A busy receiver, a longer route or jitter look the same, and a
// window that yields to those shrinks without end. So a window that sees a lasting delay drains its queue, and takes
// the delay that remains as the new base round trip, like BBR's ProbeRTT.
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
	doublingTime = 130 * time.Millisecond
	// A delay of up to 1/noiseShare of the base round trip does not count as a queue, even on a link without jitter.
	noiseShare = 16
	// The bursts of a growing window vary the delay by up to 1/burstShare of the base round trip. That is not jitter.
	burstShare = 4
	// Jitter adds at most half of the base round trip to the allowed delay, or jitterMax on a short link.
	jitterMax = 20 * time.Millisecond
	// drainPercent of what the link delivers in its base round trip leaves no queue, even if that base is too long.
	drainPercent = 90
	// Drains raise the base round trip by at most 1/baseRiseShare, or by baseRiseMin on a short link. Otherwise windows
	// that share a link would take each other's queue for their base, again and again.
	baseRiseShare, baseRiseMin = 2, 7 * time.Millisecond
	// That bound ends after futileDrainsMax drains in a row have changed the delay by less than 1/unchangedShare, or
	// than unchangedMin. A queue that the window has a part in would have become shorter.
	futileDrainsMax              = 3
	unchangedShare, unchangedMin = 64, 2 * time.Millisecond
	// Each drain that finds only the window's own queue multiplies the rounds until the next, up to drainBackoffMax.
	drainBackoffFactor, drainBackoffMax = 4, 64
)

// Window limits the bytes in flight to one receiver. The zero value is ready for use.
type Window struct {
	size     uint64
	base     Time    // the shortest round trip since the last drain; zero before the first
	chunks   []chunk // in flight, oldest first
	inFlight uint64

	baseMin       Time // the shortest round trip of all, unless detectLongerRoute has raised it
	jitter        Time
	round         round
	isDraining    bool   // round is complete, and no chunk that was sent after it has been delivered
	delayedRounds int    // consecutive rounds in which every chunk has met a queue
	drainBackoff  int    // how many more of those pass before a drain
	futileDrains  int    // consecutive drains that have not changed the delay
	fullSize      uint64 // fills the link, if the last drain has shown that; up to here the window grows slowly
}

// round summarizes the chunks that are delivered within one round trip.
type round struct {
	startedAt Time
	shortest  Time   // delay; zero before the first chunk
	longest   Time   // delay
	fall      Time   // the most by which a delay was below an earlier one
	rate      uint64 // the highest, in bytes per second
}

func (r *round) add(c chunk, took Time) {
	if r.shortest == 0 || took < r.shortest {
		r.shortest = took
	}
	r.longest = max(r.longest, took)
	r.fall = max(r.fall, r.longest-took)
	r.rate = max(r.rate, c.inFlight*uint64(time.Second)/uint64(took))
}

// bytesIn returns what the link has delivered in a time.
func (r *round) bytesIn(t Time) uint64 { return uint64(float64(r.rate) * t.Seconds()) }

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
	if n == 0 {
		return
	}
	last := w.chunks[n-1]
	w.chunks = slices.Delete(w.chunks, 0, n)
	w.resize(last, now)
}

// Clone returns a copy that shares nothing with w.
func (w *Window) Clone() *Window {
	c := *w
	c.chunks = slices.Clone(w.chunks)
	return &c
}

// allowedQueue returns the delay that the window may add to the link.
func (w *Window) allowedQueue() Time { return max(w.base/queueShare, queueMin) }

// isQueued reports whether a chunk has probably waited in a queue.
func (w *Window) isQueued(took Time) bool { return took > w.base+w.base/noiseShare+w.jitter }

// isLate reports whether a chunk has waited clearly longer than allowed. The chunks of a full window wait for exactly
// the allowed delay, so without a margin, noise would start needless drains.
func (w *Window) isLate(took Time) bool {
	return took-took/noiseShare > w.base+w.allowedQueue()+w.jitter
}

func (w *Window) resize(c chunk, now Time) {
	took := max(now-c.sentAt, 1)
	if w.base == 0 || took < w.base {
		w.base = took
	}
	if w.baseMin == 0 || took < w.baseMin {
		w.baseMin = took
	}
	endsRound := c.sentAt >= w.round.startedAt
	if w.isDraining {
		if endsRound {
			w.endDrain(took, now)
		}
		return
	}
	w.round.add(c, took)
	w.grow(c, took)
	if endsRound {
		w.endRound(now)
	}
}

// grow starts from what was in flight with the chunk, because its delay says nothing about a later, larger window.
func (w *Window) grow(c chunk, took Time) {
	gain := float64(w.base+w.allowedQueue()) / float64(took)
	if !w.isQueued(took) && c.inFlight > w.fullSize {
		gain = max(gain, 1+float64(w.baseMin)/float64(doublingTime))
	}
	gain = min(gain, 2) // a traffic shaper passes the first burst at full speed
	w.size = min(max(w.size, uint64(float64(c.inFlight)*gain)), WindowMax)
}

// endRound judges a round by its shortest delay: a delay that some chunks have avoided is not a standing queue.
func (w *Window) endRound(now Time) {
	//mutant:skip window-ignores-jitter
	w.measureJitter()
	shortest := w.round.shortest
	w.delayedRounds++
	if !w.isQueued(shortest) {
		w.delayedRounds = 0
	}
	// A small delay is allowed, but slows the growth. So it too is checked now and then.
	isDrainDue := w.delayedRounds > 1+w.drainBackoff
	//mutant:false 1 window-ignores-delay
	//mutant:false 2 window-stalls-below-the-allowed-delay
	if w.isLate(shortest) || isDrainDue {
		w.size = min(w.size, w.round.bytesIn(w.base)*drainPercent/100)
		w.isDraining = true
		w.round.startedAt = now
		return
	}
	w.round = round{startedAt: now}
}

// measureJitter uses only delays that fall, because a growing window makes them rise. The estimate rises quickly, and
// falls slowly.
func (w *Window) measureJitter() {
	excess := max(w.round.fall-w.base/burstShare, 0)
	sample := min(2*excess, max(w.base/2, jitterMax))
	if sample > w.jitter {
		w.jitter += (sample - w.jitter) / 2
	} else {
		w.jitter -= (w.jitter - sample) / 8
	}
}

// endDrain takes the delay of the first chunk that was sent within the drained window. For example, the base is 40 ms,
// and a round has delivered 550 kB in 55 ms. If the chunk takes 40 ms, the queue was the window's own, and its size
// becomes 400 kB. If the chunk takes 55 ms too, the delay has another cause, and the size is 550 kB again.
func (w *Window) endDrain(took, now Time) {
	before := w.round.shortest
	w.scheduleDrain(took, before)
	w.detectLongerRoute(took, before)
	//mutant:skip window-yields-to-any-delay
	w.base = min(took, w.baseMin+max(w.baseMin/baseRiseShare, baseRiseMin))
	w.size = min(w.round.bytesIn(min(w.base+w.jitter, before)), WindowMax)
	w.isDraining = false
	w.delayedRounds = 0
	w.round = round{startedAt: now}
}

// scheduleDrain postpones the next drain if this one has found only the window's own queue. Its arguments are the
// delays after and before the drain.
func (w *Window) scheduleDrain(took, before Time) {
	wasOwnQueue := took < (w.base+before)/2
	if wasOwnQueue {
		w.drainBackoff = min(drainBackoffFactor*(w.drainBackoff+1), drainBackoffMax)
		w.fullSize = w.round.bytesIn(w.base + w.allowedQueue()/2)
	} else {
		w.drainBackoff, w.fullSize = 0, 0
	}
}

// detectLongerRoute raises baseMin if draining no longer shortens the delay, or if the window cannot shrink further.
func (w *Window) detectLongerRoute(took, before Time) {
	w.futileDrains++
	isUnchanged := (took - before).Abs() < max(took/unchangedShare, unchangedMin)
	if !w.isQueued(took) || !isUnchanged {
		w.futileDrains = 0
	}
	//mutant:false 1 window-starves-behind-other-traffic
	//mutant:false 2 window-starves-on-a-longer-route
	if w.size <= WindowMin || w.futileDrains >= futileDrainsMax {
		w.baseMin = took // or a much longer route would starve this transfer
	}
}
