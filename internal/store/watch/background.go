package watch

import "errors"

// ReadInBackground makes the hub and its streams read the store in goroutines. Call it before the first stream is
// created.
func (h *Hub) ReadInBackground() { h.background = func(f func()) { go f() } }

// IsReading reports whether a watcher waits for a background read, which wakes the stream when it ends.
func (s *Stream) IsReading() bool { return s.reading != nil || s.parked.Len() > 0 }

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
