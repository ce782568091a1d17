package writepath

import (
	"sync"
	"time"

	"github.com/balsa-raft/balsa/trace"
)

// Recorder is a Tracer that stores hops up to a fixed capacity, and drops the rest.
type Recorder struct {
	start time.Time

	mu   sync.Mutex
	hops []trace.Hop
	max  int
	lost int // the number of hops dropped because the recorder was full
}

// NewRecorder returns a recorder whose times count from start. Use one per member, because members report concurrently.
func NewRecorder(start time.Time, hopsMax int) *Recorder {
	return &Recorder{start: start, max: hopsMax}
}

// Hop implements trace.Tracer.
func (r *Recorder) Hop(h trace.Hop) {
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
func (r *Recorder) Take() (hops []trace.Hop, lost int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	hops, lost = r.hops, r.lost
	r.hops, r.lost = nil, 0
	return hops, lost
}
