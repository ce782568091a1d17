package host

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/errprefix"
	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

var errLeaderOverloaded = errorf("%w: %w: the leader has too many uncommitted entries",
	ErrNotCommitted, ErrOverloaded)

// Outcome is the error of a command that ended because something else did, with the error why. It wraps outcome, which
// is ErrNotCommitted or ErrUnknownOutcome, and all that why wraps but the other of these two.
func Outcome(outcome, why error) error { return &outcomeError{outcome, why} }

type outcomeError struct{ outcome, why error }

func (e *outcomeError) Error() string { return errorf("%v: %v", e.outcome, e.why).Error() }

func (e *outcomeError) Is(target error) bool {
	if target == ErrNotCommitted || target == ErrUnknownOutcome {
		return target == e.outcome // what became of the other thing says nothing of the command
	}
	return errors.Is(e.why, target)
}

// ErrSkipped is an ErrUnknownOutcome. This member continued from a snapshot while the proposal was in flight, and
// the proposal may be part of the snapshot.
var ErrSkipped = errorf("%w: this member installed a snapshot while the proposal was in flight", ErrUnknownOutcome)

var (
	// ErrNotCommitted says that a command has certainly not taken effect, and never will. It is safe to propose it
	// again.
	ErrNotCommitted = errors.New("balsa: proposal not committed")
	// ErrUnknownOutcome says that a command may have taken effect, or may still do so.
	ErrUnknownOutcome = errors.New("balsa: outcome of the proposal unknown")
	// ErrNoLeader is wrapped by errors of calls that ended while this member knew of no leader.
	ErrNoLeader = errors.New("balsa: no leader")
	// ErrOverloaded is wrapped by errors of calls that were rejected because of a limit: try again later.
	ErrOverloaded = errors.New("balsa: overloaded")
	// ErrTooLarge is wrapped by errors of proposals whose command is larger than Config.CommandBytesMax.
	ErrTooLarge = errors.New("balsa: command too large")
	// ErrSessionExpired is wrapped by errors of commands whose session is not known any more. The table holds a
	// limited number of sessions, and others were used since. Of the session's commands that got no response,
	// nobody will ever know which have taken effect.
	ErrSessionExpired = errors.New("balsa: session expired")
	// ErrAnswerLost says that a command of a session has taken effect, once, and that its response is not known
	// here.
	ErrAnswerLost = errors.New("balsa: the command was applied, but its result is lost")
	// ErrClosed is returned once Close has been called.
	ErrClosed = errors.New("balsa: closed")
	// ErrRemoved is wrapped, with ErrFailed, once this member was removed from the cluster.
	ErrRemoved = condition.Sentinel(condition.Removed,
		"balsa: this member was removed from the cluster; its data directory is obsolete")
	// ErrReplaced is wrapped, with ErrFailed, if this member was started with an empty data directory, and the
	// cluster knows its id with another directory. It is also wrapped after an interrupted replacement.
	ErrReplaced = datadir.ErrReplaced
	// ErrCorrupt is wrapped by errors about a corrupt or missing file of the data directory.
	ErrCorrupt = datadir.ErrCorrupt
	// ErrBegunTwice is wrapped, with ErrFailed, if this member has bootstrapped a cluster that existed already.
	ErrBegunTwice = datadir.ErrBegunTwice
	// ErrFenced is wrapped by the error of a member whose cluster was replaced by a recovery plan (ADR 29).
	ErrFenced = datadir.ErrFenced
	// ErrDiverged is wrapped, with ErrFailed, if this member has applied entries differently from a majority.
	ErrDiverged = datadir.ErrDiverged
	// ErrSuperseded is wrapped by the error of a change of the members that was started, and that another change
	// replaced before it was complete.
	ErrSuperseded = errors.New("balsa: the membership change was superseded by another one")
	// ErrFailed is wrapped by every call once the host, or the group, has stopped by itself.
	ErrFailed = errors.New("balsa: stopped after a failure")
)

// errorf replaces fmt.Errorf wherever an argument is an error, whose prefix would otherwise repeat.
func errorf(format string, args ...any) error { return errprefix.Errorf(format, args...) }
