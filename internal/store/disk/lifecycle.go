package disk

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// lifecycle is a store's error state and reference count. Pebble continues after errors, and panics if it is used after
// Close. So every use of Pebble holds a reference, and a failed store closes Pebble when the last one is released.
//
// A store is running, then stopped, then closed, and never goes back. Close stops it with errClosed. For example, a
// flush fails while a reader is open: fail sets err, and each later acquire returns it. The reader goes on. Its release
// brings refs to zero, and closes Pebble.
type lifecycle struct {
	failed chan struct{} // closed when err is set
	closed chan struct{} // closed after Pebble is closed

	mu      sync.Mutex
	err     error // the error that stopped the store
	refs    int   // readers, and calls in flight
	closing bool  // Pebble is closed, or about to be
}

func newLifecycle() lifecycle {
	return lifecycle{failed: make(chan struct{}), closed: make(chan struct{})}
}

// acquire takes a reference to Pebble, unless the store has stopped.
func (l *lifecycle) acquire() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.refs++
	}
	return l.err
}

// release drops a reference. It returns the error that stopped the store, or nil.
func (s *store) release() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refs--
	s.maybeCloseLocked()
	return s.err
}

// fail stops the store, because no later write could be known to be durable. Pebble calls it while holding its own
// locks.
func (s *store) fail(err error) {
	s.reportUnlessStopped(wrap(err))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = wrap(err)
		close(s.failed)
		s.maybeCloseLocked()
	}
}

// maybeCloseLocked closes Pebble if the store has stopped and has no references.
func (s *store) maybeCloseLocked() {
	if s.err != nil && s.refs == 0 && !s.closing {
		s.closing = true
		go func(db *pebble.DB) {
			defer close(s.closed)
			if err := db.Close(); err != nil {
				s.logger.Debug("store: failed to close Pebble", "error", err)
			}
		}(s.db)
	}
}

// stopped returns the error that stopped the store, or nil.
func (l *lifecycle) stopped() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}
