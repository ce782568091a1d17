package systemd

import (
	"errors"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/node"
)

// Waiting reports why the member is not running, and feeds the watchdog, until Follow or Stopping is called. A waiting
// member reports READY=1, or a rolling restart would never reach the members that it waits for.
func (s *Notifier) Waiting(reason error) {
	s.mu.Lock()
	known := s.waitsFor != nil
	s.mu.Unlock()
	switch {
	case known: // Follow would postpone READY=1
	case condition.Of(reason) == condition.Bootstrapping:
		s.Follow(bootstrapping{waiting{s}})
	default:
		s.Follow(waiting{s})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waitsFor, s.ready = reason, s.ready || condition.Of(reason) == condition.DiskFull
}

// Reopening feeds the watchdog while a stopped member is opened again.
func (s *Notifier) Reopening() { s.Follow(reopening{waiting{s}}) }

// waiting is a placeholder Member, used while no member runs.
type waiting struct{ notifier *Notifier }

func (waiting) Ready() <-chan struct{} { return nil }
func (waiting) Err() error             { return nil }
func (waiting) Status() node.Status    { return node.Status{} }

func (w waiting) String() string {
	w.notifier.mu.Lock()
	defer w.notifier.mu.Unlock()
	if w.notifier.waitsFor == nil {
		return "reopening the data directory"
	}
	return w.notifier.waitsFor.Error()
}

// bootstrapping is a placeholder Member that reports READY=1 only after ReadyTimeout. Otherwise units that start
// together would be ready before their cluster serves.
type bootstrapping struct{ waiting }

func (bootstrapping) Ready() <-chan struct{} { return make(chan struct{}) }

// reopenTimeout is how long a member may reopen without progress. It is the TimeoutStartSec of the unit.
const reopenTimeout = 5 * time.Minute

// reopening is a placeholder Member, used while the member reopens. The service counts as started by then, so the
// watchdog applies instead of the start timeout, and would kill a start that takes longer than WatchdogSec.
type reopening struct{ waiting }

func (r reopening) Err() error {
	r.notifier.mu.Lock()
	defer r.notifier.mu.Unlock()
	if time.Since(r.notifier.lastProgress) > reopenTimeout {
		return errors.New("the restart is making no progress")
	}
	return nil
}
