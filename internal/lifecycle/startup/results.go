package startup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// With these methods a loop reports the result of an action to its Attempt. The next Decide depends on them.

// Responded records what the peers have reported.
func (a *Attempt) Responded(r Response) {
	a.known.response = r
	if r.Peers == Known {
		a.Settings.WasMember = true
	}
}

// Restored records that an automatic restore is over: it has filled the directory, or has found a survivor. It must
// follow a new inspection.
func (a *Attempt) Restored(survivor *Survivor) {
	a.known = findings{state: a.known.state, since: time.Now(), skipsRestore: true, survivor: survivor}
}

// Replaced records that the directory is the new one of a replacement. It must follow a new inspection.
func (a *Attempt) Replaced() {
	a.known = findings{state: a.known.state, since: time.Now(), response: Response{Peers: Known}}
	a.replacement = a.known.state.Incarnation
}

// FailedToOpen returns nil if the table has a row for the error with which the member has failed to open: the next step
// decides on that. Otherwise it returns err.
func (a *Attempt) FailedToOpen(s Step, err error) error {
	isEvidence := s.State.Condition() != nil // a host with a lost write or a divergence runs, but is never replaced
	if failedAs(err) == "" || isEvidence || s.Locked.IsExchanged() {
		return err
	}
	a.known.failure, a.known.response, a.known.since = err, Response{}, time.Now()
	return nil
}

// RetryOrFail returns nil if the start continues after a step has ended with err, which may be nil. It starts over if a
// volume was mounted or unmounted during the step.
//
// The library must not call it: an application's state machine may have restored the previous directory's state.
func (a *Attempt) RetryOrFail(ctx context.Context, err error) error {
	switch {
	case a.locked != nil && a.locked.IsExchanged():
		a.known = findings{}
	case !errors.Is(err, ErrRetry):
		return err
	}
	a.Waited(ctx)
	return nil
}

// Waited records that time has passed, in which operators and peers may have acted.
func (a *Attempt) Waited(ctx context.Context) {
	k := &a.known
	a.hasWaited, a.needsLock = true, false
	// A cluster to join may have come up. With a member, each check would lock the directory, and read its WAL.
	a.arePeersChecked = a.arePeersChecked && k.state.Member != 0
	k.response, k.isFailureStale = Response{}, k.failure != nil
	// It may have lost its data too, as when all pods and volumes are deleted within seconds.
	if k.survivor != nil && !k.survivor.IsRunning(ctx) {
		k.survivor, k.skipsRestore = nil, false
	}
}

// WaitCause returns why a step waits.
func (a *Attempt) WaitCause(s Step) error {
	own, ok := errors.AsType[*condition.Condition](s.State.Condition())
	if ok && a.known.response.Cause != nil {
		return fmt.Errorf("%w; %w", own.Cause, a.known.response.Cause)
	}
	return a.cause(s)
}

// ExitError returns the error with which a step ends the start.
func (a *Attempt) ExitError(s Step) error {
	isLonePlaceholder := s.State.Kind == datadir.Empty && s.Settings.HasPlaceholder && s.Settings.Mode == ModeNew
	if isLonePlaceholder && s.Condition == condition.Invalid {
		return s.State.LonePlaceholderError()
	}
	cause := a.cause(s)
	if condition.Of(cause) != s.Condition {
		return condition.New(s.Condition, cause, nil)
	}
	return cause
}

func (a *Attempt) cause(s Step) error {
	return cmp.Or(a.known.response.Cause, s.State.StartError(),
		errors.New("the data directory is empty, but its cluster exists"))
}
