package health

import (
	"sync/atomic"
	"time"
)

// Store is a state machine's disk that times its file operations.
type Store interface {
	// Delays returns the duration of the slowest read, and of the slowest write or fsync, that has finished since the
	// last call or is still in progress. It never waits for the disk.
	Delays() (read, write time.Duration)
	// Reads returns those that have finished since the last call.
	Reads() Reads
	// ProbeReads starts a few seconds of uncached test reads, which count in Delays.
	ProbeReads()
}

// Signal connects a host's Monitor to the server. The zero value is ready, and has an empty View.
type Signal struct {
	// Store may be nil. It must be set before the host starts.
	Store Store
	// IsBuildingResponse is that of kv.Store. It may be nil, and is set like Store.
	IsBuildingResponse func() bool
	// NoReroute keeps this member from choosing a proxy, and from transferring leadership for health, reach or
	// distance. It must be set before the host starts.
	NoReroute bool
	// LacksSpace keeps a priority from bringing leadership back to a member whose disk is nearly full.
	LacksSpace atomic.Bool

	latest atomic.Pointer[published]
}

type published struct {
	view    View
	changed chan struct{}
}

// View returns the latest view. It is cheap enough for every request.
func (s *Signal) View() *View { return &s.load().view }

// Watch also returns a channel that is closed when Proxy, WritesStalled, Self.Degraded or Self.Stalled changes.
func (s *Signal) Watch() (*View, <-chan struct{}) {
	p := s.load()
	return &p.view, p.changed
}

func (s *Signal) load() *published {
	if s.latest.Load() == nil {
		s.latest.CompareAndSwap(nil, &published{changed: make(chan struct{})})
	}
	return s.latest.Load()
}

// Publish replaces the view. Only one goroutine may call it at a time.
func (s *Signal) Publish(v View) {
	old := s.load()
	if v.hasVerdictsOf(&old.view) {
		s.latest.Store(&published{v, old.changed})
		return
	}
	s.latest.Store(&published{v, make(chan struct{})})
	close(old.changed)
}

func (v *View) hasVerdictsOf(w *View) bool {
	sameSelf := v.Self.Degraded == w.Self.Degraded && v.Self.Stalled == w.Self.Stalled
	return sameSelf && v.Proxy == w.Proxy && v.WritesStalled == w.WritesStalled
}
