package systemd

import (
	"errors"
	"time"

	"github.com/balsa-raft/balsa"
)

// WhileDiskFull calls wait, and feeds the watchdog during it and during the restart that follows.
func (s *Notifier) WhileDiskFull(wait func() error) error {
	s.Follow(waitingForSpace{})
	defer s.Reopening()
	return wait()
}

// Reopening feeds the watchdog while a stopped member is opened again.
func (s *Notifier) Reopening() { s.Follow(reopening{notifier: s}) }

// waitingForSpace stands in for the stopped member, so that the systemd watchdog is still fed.
type waitingForSpace struct{}

func (waitingForSpace) Ready() <-chan struct{} {
	ready := make(chan struct{})
	close(ready)
	return ready
}
func (waitingForSpace) Err() error           { return nil }
func (waitingForSpace) Status() balsa.Status { return balsa.Status{} }

// reopenTimeout is how long a member may reopen without progress. It is the TimeoutStartSec of the unit.
const reopenTimeout = 5 * time.Minute

// reopening is the member as systemd sees it while it opens again. The service counts as started by then, so the
// watchdog applies instead of the start timeout, and would kill a start that takes longer than WatchdogSec.
type reopening struct {
	waitingForSpace
	notifier *Notifier
}

func (r reopening) Err() error {
	r.notifier.mu.Lock()
	defer r.notifier.mu.Unlock()
	if time.Since(r.notifier.lastProgress) > reopenTimeout {
		return errors.New("the restart is making no progress")
	}
	return nil
}
