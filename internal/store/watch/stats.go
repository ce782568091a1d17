package watch

import "sync/atomic"

// Stats is the totals of all streams of a hub.
type Stats struct {
	Streams  int
	Watchers int
	Slow     int    // unsynced watchers, which are still catching up
	Pending  int    // events that were found and not sent
	Events   uint64 // sent
}

// counters add up what the streams have reported.
type counters struct {
	streams, watchers, slow, pending atomic.Int64
	events                           atomic.Uint64
}

// Stats returns the current totals. It never waits for the store.
func (h *Hub) Stats() Stats {
	c := &h.counters
	return Stats{
		Streams: int(c.streams.Load()), Slow: int(c.slow.Load()), Pending: int(c.pending.Load()),
		Watchers: int(c.watchers.Load()), Events: c.events.Load(),
	}
}

// load is a stream's contribution to Stats.
type load struct{ slow, pending int }

// report updates the hub's counters. Each method that changes the stream's load calls it before it returns.
func (s *Stream) report() {
	now := load{s.unsynced.Len(), s.pending + s.deferredEvents}
	if now != s.reported {
		s.hub.counters.slow.Add(int64(now.slow - s.reported.slow))
		s.hub.counters.pending.Add(int64(now.pending - s.reported.pending))
		s.reported = now
	}
}
