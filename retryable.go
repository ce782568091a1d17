package balsa

import (
	"context"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
)

// Retryable reports whether a call that has failed with err should be repeated, with a new context, on any member. If
// so, that is safe, and may succeed. A service passes the answer on to its client, for example as HTTP status 503.
//
// It is for the errors of Node.ProposeOnce, Node.Propose, Node.Read and sessions. It is false for:
//
//   - nil, and errors that are not Balsa's or a context's;
//   - a request that is invalid, too large, of an unsupported version, or older than RequestID.Oldest;
//   - ErrSessionExpired and ErrResultUnavailable;
//   - ErrUnknownOutcome from Node.Propose, Session.Propose or a Pipeline, whose retry could be applied twice.
func Retryable(err error) bool {
	_, isIdempotent := errors.AsType[idempotentError](err)
	switch {
	case isPermanent(err):
		return false
	case errors.Is(err, ErrUnknownOutcome):
		return isIdempotent
	}
	return isAny(err, ErrNotCommitted, ErrNoLeader, ErrOverloaded, ErrClosed, ErrFailed, host.ErrLeft,
		context.DeadlineExceeded, context.Canceled)
}

// errUnencodable is wrapped by the error for a command that its codec rejects.
var errUnencodable = errors.New("encode the command")

// isPermanent reports whether a retry of the same command would fail in the same way.
func isPermanent(err error) bool {
	return isAny(err, ErrTooLarge, errUnencodable, ErrUnsupportedVersion, host.ErrReleased, ErrSessionExpired,
		ErrResultUnavailable)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// idempotentError is an unknown outcome of a call that can be repeated without taking effect twice.
type idempotentError struct{ error }

func (e idempotentError) Unwrap() error { return e.error }

func markIdempotent(err error) error {
	if errors.Is(err, ErrUnknownOutcome) {
		return idempotentError{err}
	}
	return err
}

// retryError returns the error for a failed attempt of a command that may have had an earlier one. It never wraps
// ErrNotCommitted. Clients resend after ErrUnknownOutcome, so it does not wrap that either if resending cannot help.
func retryError(err error) error {
	switch {
	case isPermanent(err) && !errors.Is(err, ErrSessionExpired): // the client must learn that it may have been applied
		return host.Outcome(errRejectedAttempt, err)
	case errors.Is(err, ErrUnknownOutcome):
		return err
	}
	return host.Outcome(ErrUnknownOutcome,
		errorf("an earlier attempt may have taken effect; the last did not: %w", err))
}

var errRejectedAttempt = errors.New("balsa: this attempt was rejected; do not send it again")
