package flow

import "time"

// DeliveredAsIn060 is Delivered with the rule of 0.5.0 and 0.6.0, whose recordings diverge with any other.
func (w *Window) DeliveredAsIn060(end uint64, now Time) {
	c, ok := w.acknowledge(end)
	if !ok {
		return
	}
	took := max(now-c.sentAt, 1)
	if w.base == 0 || took < w.base {
		w.base = took
	}
	allowed := w.base + max(w.base/6, 7*time.Millisecond)
	gain := float64(allowed) / float64(took)
	if took <= w.base+w.base/16 {
		gain = max(gain, 1+float64(took)/float64(200*time.Millisecond))
	}
	size := uint64(float64(c.inFlight) * min(gain, 2))
	switch {
	case took <= allowed:
		w.size, w.lateSince = min(max(w.size, size), WindowMax), 0
	case w.lateSince == 0:
		w.lateSince, w.lateSize = now, size
	case c.sentAt < w.lateSince:
		w.lateSize = max(w.lateSize, size)
	default:
		w.lateSize = max(w.lateSize, size)
		if w.size <= WindowMin {
			w.base = took
		}
		w.size, w.lateSince = max(w.size/2, min(w.size, w.lateSize)), 0
	}
}
