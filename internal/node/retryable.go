package node

import (
	"context"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
)

func Retryable(err error) bool {
	_, isIdempotent := errors.AsType[idempotentError](err)
	switch {
	case isPermanent(err):
		return false
	case errors.Is(err, host.ErrUnknownOutcome):
		return isIdempotent
	}
	return isAny(err, host.ErrNotCommitted, host.ErrNoLeader, host.ErrOverloaded, host.ErrClosed, host.ErrFailed,
		host.ErrLeft, context.DeadlineExceeded, context.Canceled)
}

// errUnencodable is wrapped by the error for a command that its codec rejects.
var errUnencodable = errors.New("encode the command")

// isPermanent reports whether a retry of the same command would fail in the same way.
func isPermanent(err error) bool {
	return isAny(err, host.ErrTooLarge, errUnencodable, ErrUnsupportedVersion, host.ErrReleased, host.ErrSessionExpired,
		host.ErrResultUnavailable)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// idempotentError is an unknown outcome of a call that can be repeated without taking effect twice.
type idempotentError struct{ error }

func (e idempotentError) Unwrap() error { return e.error }

func markIdempotent(err error) error {
	if errors.Is(err, host.ErrUnknownOutcome) {
		return idempotentError{err}
	}
	return err
}

// retryError returns the error for a failed attempt of a command that may have had an earlier one. It never wraps
// ErrNotCommitted. Clients resend after ErrUnknownOutcome, so it does not wrap that either if resending cannot help.
func retryError(err error) error {
	switch {
	// the client must learn that it may have been applied
	case isPermanent(err) && !errors.Is(err, host.ErrSessionExpired):
		return host.Outcome(errRejectedAttempt, err)
	case errors.Is(err, host.ErrUnknownOutcome):
		return err
	}
	return host.Outcome(host.ErrUnknownOutcome,
		errorf("an earlier attempt may have taken effect; the last did not: %w", err))
}

var errRejectedAttempt = errors.New("balsa: this attempt was rejected; do not send it again")
