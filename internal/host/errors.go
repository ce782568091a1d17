package host

import (
	"cmp"
	"errors"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

var errLeaderOverloaded = errorf("%w: %w: the leader has too many uncommitted entries",
	ErrNotCommitted, ErrOverloaded)

// Outcome returns the error for a command that failed because another operation failed with cause. It wraps outcome,
// which is ErrNotCommitted or ErrUnknownOutcome, and everything that cause wraps except the other of these two. With
// any other outcome it wraps neither.
func Outcome(outcome, cause error) error { return &outcomeError{outcome, cause} }

type outcomeError struct{ outcome, cause error }

func (e *outcomeError) Error() string { return errorf("%v: %v", e.outcome, e.cause).Error() }

func (e *outcomeError) Is(target error) bool {
	if target == ErrNotCommitted || target == ErrUnknownOutcome {
		return target == e.outcome // the other operation's outcome says nothing about this command
	}
	return errors.Is(e.cause, target)
}

// ErrSkipped is an ErrUnknownOutcome. This member installed a snapshot while the proposal was in flight, and the
// snapshot may include the proposal.
var ErrSkipped = errorf("%w: this member installed a snapshot while the proposal was in flight", ErrUnknownOutcome)

var (
	// ErrNotCommitted means that a command has not taken effect, and never will. It is safe to retry.
	ErrNotCommitted = errors.New("balsa: proposal not committed")
	// ErrUnknownOutcome means that a command may have taken effect, or may still do so.
	ErrUnknownOutcome = errors.New("balsa: outcome of the proposal unknown")
	// ErrNoLeader is wrapped by errors of calls that failed while this member knew no leader.
	ErrNoLeader = errors.New("balsa: no leader")
	// ErrOverloaded is wrapped by errors of calls that were rejected because of a limit: try again later.
	ErrOverloaded = errors.New("balsa: overloaded")
	// ErrTooLarge is wrapped by errors of proposals whose command is larger than Config.CommandBytesMax.
	ErrTooLarge = errors.New("balsa: command too large")
	// ErrSessionExpired is wrapped by errors of commands whose session is not in the table. The table has a
	// limited size, and evicts the least recently used session. The outcome of the session's commands that got no
	// response stays unknown.
	ErrSessionExpired = errors.New("balsa: session expired")
	// ErrResultUnavailable means that a session's command was applied exactly once, but its result is not available on
	// this member.
	ErrResultUnavailable = errors.New("balsa: the command was applied, but its result is lost")
	// ErrReleased is wrapped, with ErrUnknownOutcome, by errors of commands whose session no longer wants their result.
	ErrReleased = errors.New("the session has released the command; a client with several commands in flight must " +
		"send the lowest serial as RequestID.Oldest")
	// ErrClosed is returned once Close has been called.
	ErrClosed = errors.New("balsa: closed")
	// ErrRemoved is wrapped, with ErrFailed, once this member was removed from the cluster.
	ErrRemoved = condition.Sentinel(condition.Removed,
		"balsa: this member was removed from the cluster; its data directory is obsolete")
	// ErrDataDirLost reports a lost data directory. It is wrapped, with ErrFailed, if this member was started with an
	// empty data directory while the cluster knows its ID with another one. It is also wrapped after an interrupted
	// replacement.
	ErrDataDirLost = datadir.ErrDataDirLost
	// ErrCorrupt is wrapped by errors about a corrupt or missing file of the data directory.
	ErrCorrupt = datadir.ErrCorrupt
	// ErrDuplicateBootstrap reports a duplicate bootstrap. It is wrapped, with ErrFailed, if this member has
	// bootstrapped a cluster that already existed.
	ErrDuplicateBootstrap = datadir.ErrDuplicateBootstrap
	// ErrFenced is wrapped by the error of a member whose cluster was replaced by a recovery plan (ADR 29).
	ErrFenced = datadir.ErrFenced
	// ErrDiverged is wrapped, with ErrFailed, if this member has applied entries differently from a majority.
	ErrDiverged = datadir.ErrDiverged
	// ErrSuperseded is wrapped by the error of a membership change that started, but was replaced by another change
	// before it completed.
	ErrSuperseded = errors.New("balsa: the membership change was superseded by another one")
	// ErrFailed is wrapped by every call once the host, or the group, has stopped by itself.
	ErrFailed = datadir.ErrFailed
)

// errorf replaces fmt.Errorf wherever an argument is an error, whose prefix would otherwise repeat.
func errorf(format string, args ...any) error { return errprefix.Errorf(format, args...) }

// ErrLostWrite is wrapped, with ErrFailed, if this member has committed entries that the leader is missing.
var ErrLostWrite = datadir.ErrLostWrite

// ErrNotLeader rejects a proposal whose LeaderTerm is over.
var ErrNotLeader = errors.New("this member is no longer the leader")

// errNoLeader returns ErrNoLeader, with the likely reason if that is local.
func (g *Group) errNoLeader() error {
	if err := cmp.Or(g.repairErr.Load(), g.hold.Load()); err != nil {
		return errorf("%w: %v", ErrNoLeader, *err)
	}
	if !g.rejoined || g.AppliedIndex() > 0 {
		return ErrNoLeader
	}
	return errorf("%w: the group was removed from this host, and needs a leader that still has its data; "+
		"if too many members have removed it, start a group with a new ID", ErrNoLeader)
}
