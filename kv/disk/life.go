package disk

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// life is how a store ends. Pebble goes on after errors, and panics if it is used after its end. So a store that has
// failed closes it as soon as nobody uses it, and everything that uses it says so.
type life struct {
	failed chan struct{} // closed when err is set
	closed chan struct{} // closed when it is

	mu    sync.Mutex
	err   error // why the store has stopped
	users int   // readers, and calls in flight
	ended bool  // Pebble is closed, or about to be
}

func newLife() life {
	return life{failed: make(chan struct{}), closed: make(chan struct{})}
}

// enter starts a use of Pebble, unless the store has stopped.
func (l *life) enter() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.users++
	}
	return l.err
}

// leave ends a use. It returns why the store has stopped, or nil.
func (s *store) leave() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users--
	s.endLocked()
	return s.err
}

// fail stops the store: nothing that follows would be known to be on the disk. Pebble calls it with locks that it
// holds.
func (s *store) fail(err error) {
	if s.stopped() == nil {
		s.report(wrap(err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = wrap(err)
		close(s.failed)
		s.endLocked()
	}
}

// endLocked closes Pebble if the store has stopped and nobody uses it.
func (s *store) endLocked() {
	if s.err != nil && s.users == 0 && !s.ended {
		s.ended = true
		go func(db *pebble.DB) {
			defer close(s.closed)
			if err := db.Close(); err != nil {
				s.logger.Debug("store: closed", "error", err)
			}
		}(s.db)
	}
}

// stopped returns why the store has stopped, or nil.
func (l *life) stopped() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}
