package watch

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/capability/private"
)

type hubCapability = private.Capability[capability.Hub[*Stream]]

// privateHub implements capability.Hub.
type privateHub struct{ h *Hub }

func (p privateHub) Notified() int64 { return p.h.published.Load() }

func (p privateHub) ReadInBackground() { p.h.background = func(f func()) { go f() } }

func (privateHub) IsReading(s *Stream) bool { return s.reading != nil || s.parked.Len() > 0 }

func (privateHub) ChargeTo(s *Stream, b capability.EventBudget) { s.charged = b }

// storeRead is a read of the store for an unsynced watcher. A stream has at most one at a time.
type storeRead struct {
	windowRead
	err error

	// The hub's lock guards these fields.
	isDone      bool
	isAbandoned bool // the watcher is cancelled, so the read returns its own memory
}

var errAbandoned = errors.New("watch: the watcher is cancelled")

// backgroundWindows multiplies the bytes of a window for a storeRead. A single window has too few large values for the
// store to read them in parallel, so the watcher would not catch up with the writes.
const backgroundWindows = 4

// startRead reads the store in the background, and wakes the stream afterwards.
func (s *Stream) startRead(r *storeRead) {
	h, from := s.hub, r.only.next
	s.reading, r.abandoned = r, make(chan struct{})
	h.background(func() {
		r.err = r.readShared(from)
		h.mu.Lock()
		defer h.mu.Unlock()
		if r.isDone = true; r.isAbandoned {
			r.account.release()
		}
		//mutant:skip watch-read-wakes-no-stream
		s.signal()
	})
}

// takeRead returns the background read if it has ended, or else nil.
func (s *Stream) takeRead() *storeRead {
	r := s.reading
	if r == nil {
		return nil
	}
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if !r.isDone {
		return nil
	}
	s.reading = nil
	return r
}

// abandonRead gives up a watcher's background read. One that still waits for its turn ends: otherwise clients could
// queue any number of them on a stalled disk.
func (s *Stream) abandonRead(w *watcher) {
	r := s.reading
	if r == nil || r.only != w {
		return
	}
	s.reading = nil
	close(r.abandoned)
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if r.isAbandoned = true; r.isDone {
		r.account.release()
	}
}
