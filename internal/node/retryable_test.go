package node

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/raft"
)

// TestRetryable: each cause, with each outcome. A retry is an attempt that may have had an earlier one.
func TestRetryable(t *testing.T) {
	expect := func(what string, err error, want bool) {
		t.Helper()
		if Retryable(err) != want || err != nil && Retryable(fmt.Errorf("wrapped: %w", err)) != want {
			t.Errorf("%s: %v; want retryable %t", what, err, want)
		}
	}
	expect("no error", nil, false)
	for _, test := range []struct {
		cause                   error
		isTemporary, isRepeated bool // isRepeated: a retry would fail with it too
	}{
		{cause: errors.New("the application's")},
		{cause: host.ErrNotLeader},
		{cause: host.ErrNoLeader, isTemporary: true},
		{cause: host.ErrOverloaded, isTemporary: true},
		{cause: host.ErrClosed, isTemporary: true},
		{cause: host.ErrFailed, isTemporary: true},
		{cause: host.ErrLeft, isTemporary: true},
		{cause: context.DeadlineExceeded, isTemporary: true},
		{cause: context.Canceled, isTemporary: true},
		{cause: host.ErrTooLarge, isRepeated: true},
		{cause: errUnencodable, isRepeated: true},
		{cause: ErrUnsupportedVersion, isRepeated: true},
		{cause: host.ErrReleased, isRepeated: true},
		{cause: host.ErrSessionExpired, isRepeated: true},
		{cause: host.ErrResultUnavailable, isRepeated: true},
	} {
		rejected := host.Outcome(host.ErrNotCommitted, test.cause)
		unknown := host.Outcome(host.ErrUnknownOutcome, test.cause)
		expect("no outcome", test.cause, test.isTemporary)
		expect("no outcome of an idempotent call", markIdempotent(test.cause), test.isTemporary)
		expect("not committed", rejected, !test.isRepeated)
		expect("unknown", unknown, false)
		expect("unknown, of an idempotent call", markIdempotent(unknown), !test.isRepeated)
		for _, attempt := range []error{rejected, unknown} {
			err := retryError(attempt)
			expect("a retry that cannot be repeated", err, false)
			expect("a retry", markIdempotent(err), !test.isRepeated)
			isUnknown := !test.isRepeated || test.cause == host.ErrSessionExpired
			if errors.Is(err, host.ErrNotCommitted) || errors.Is(err, host.ErrUnknownOutcome) != isUnknown ||
				!errors.Is(err, test.cause) {
				t.Errorf("a retry: %v; want the cause %q, and an unknown outcome %t", err, test.cause, isUnknown)
			}
		}
	}
}

// TestRetryableAfterAnUnknownOutcome: only a call whose repetition cannot apply a command twice is retryable.
// Session.Propose is not, because it would give the command a new serial.
func TestRetryableAfterAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		leader, _, _ := m.leader()
		s, err := leader.NewSession(m.context())
		if err != nil {
			t.Fatal(err)
		}
		request, err := s.NewRequest("a")
		if err != nil {
			t.Fatal(err)
		}
		// Reads still succeed, but no entry commits.
		m.dropIf(func(l envelope) bool {
			request, ok := l.message.(raft.AppendEntries)
			return ok && len(request.Entries) > 0
		})
		for _, test := range []struct {
			name string
			want bool
			call func(context.Context) error
		}{
			{"RegisterSession", true, func(ctx context.Context) error { return errorOf(leader.RegisterSession(ctx)) }},
			{"Node.Propose", false, func(ctx context.Context) error { return errorOf(leader.Propose(ctx, "b")) }},
			{"Session.Propose", false, func(ctx context.Context) error { return errorOf(s.Propose(ctx, "c")) }},
			{"Request.Propose", true, func(ctx context.Context) error { return errorOf(request.Propose(ctx)) }},
			{"ProposeOnce", true, func(ctx context.Context) error {
				return errorOf(leader.ProposeOnce(ctx, RequestID{Session: s.id, Serial: 9}, "d"))
			}},
			{"Session.End", true, s.End},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			if err := test.call(ctx); !errors.Is(err, host.ErrUnknownOutcome) || Retryable(err) != test.want {
				t.Errorf("%s: %v; want an unknown outcome, and retryable %t", test.name, err, test.want)
			}
			cancel()
		}
	})
}

func errorOf[T any](_ T, err error) error { return err }
