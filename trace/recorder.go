package trace

import (
	"sync"
	"time"
)

// Recorder is a Tracer that stores hops up to a fixed capacity, and drops the rest.
type Recorder struct {
	start time.Time

	mu   sync.Mutex
	hops []Hop
	max  int
	lost int // the number of hops dropped because the recorder was full
}

// NewRecorder returns a recorder whose times count from start. Use one per member, because members report concurrently.
func NewRecorder(start time.Time, hopsMax int) *Recorder {
	return &Recorder{start: start, max: hopsMax}
}

// Hop implements Tracer.
func (r *Recorder) Hop(h Hop) {
	h.At = time.Since(r.start)
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.hops) >= r.max {
		r.lost++
		return
	}
	r.hops = append(r.hops, h)
}

// Take returns the hops stored since the last Take, and the number that were dropped.
func (r *Recorder) Take() (hops []Hop, lost int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	hops, lost = r.hops, r.lost
	r.hops, r.lost = nil, 0
	return hops, lost
}
