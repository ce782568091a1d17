package leases

import (
	"context"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// Leases are renewed by the active lessor: the leader's or, until that has taken over, the previous leader's. The other
// members forward their clients' renewals to the leader.

// retryPauseMin and retryPauseMax bound the pause between two attempts to renew a lease.
const retryPauseMin, retryPauseMax = 5 * time.Millisecond, 200 * time.Millisecond

// Renew renews leases at the active lessor, and returns the TTL of each, or 0 if the lease no longer exists. It
// retries renewal.TTLNotYet for as long as wait.
func (s *Manager) Renew(ctx context.Context, ids []int64, wait time.Duration) ([]int64, error) {
	waiting, cancel := callctx.Deadline(ctx, s.Timeout)
	defer cancel()
	ttls := make([]int64, len(ids))
	pending := make([]int, len(ids)) // the indexes in ids of the pending renewals
	for i := range pending {
		pending[i] = i
	}
	var undecidedSince time.Time // the first response since the last failure
	for pause := retryPauseMin; ; {
		tried := s.startAttempt()
		r := &renewals{ids: make([]int64, len(pending))}
		for i, index := range pending {
			r.ids[i] = ids[index]
		}
		results, err := s.renewAtLessor(waiting, r)
		if err == nil {
			for i, index := range pending {
				ttls[index] = results[i].TTL
			}
			pending = slices.DeleteFunc(pending, func(index int) bool { return ttls[index] != renewal.TTLNotYet })
		}
		switch {
		case err != nil:
			undecidedSince = time.Time{}
		case undecidedSince.IsZero():
			undecidedSince = time.Now()
		}
		hasWaited := err == nil && time.Since(undecidedSince) >= wait
		//mutant:false 2 undecided-renewal-blocks-its-stream
		if len(pending) == 0 || hasWaited {
			return ttls, nil
		}
		pause, err = s.backOff(ctx, waiting, tried, pause)
		if err != nil {
			return nil, err
		}
	}
}

// renewAtLessor renews locally if this member is the leader, and otherwise forwards to the leader.
func (s *Manager) renewAtLessor(ctx context.Context, r *renewals) ([]renewal.Result, error) {
	if s.View.IsLeader() {
		results, _, err := s.lessor.serve(ctx, r)
		return results, err
	}
	return s.forwarder.submit(ctx, r)
}

// RenewLocally renews leases for another member. A TTL may be renewal.TTLNotYet.
func (s *Manager) RenewLocally(ctx context.Context, ids []int64) ([]int64, error) {
	results, _, err := s.lessor.serve(ctx, &renewals{ids: ids})
	if err != nil {
		return nil, err
	}
	ttls := make([]int64, len(ids))
	for i, r := range results {
		ttls[i] = r.TTL
	}
	return ttls, nil
}

// attempt has the events that end the backoff after a request to the lessor. They are taken before the request, or one
// that occurs during it would be missed.
type attempt struct {
	leader    *part.Leadership
	activated <-chan struct{}
}

func (s *Manager) startAttempt() attempt {
	return attempt{s.View.LastLeader(), *s.lessor.activated.Load()}
}

// backOff waits after a failed attempt, and returns the next pause. A new leader or lessor resets the backoff. After
// the request timeout it returns the client's error.
func (s *Manager) backOff(ctx, waiting context.Context, tried attempt, pause time.Duration) (time.Duration, error) {
	select {
	case <-time.After(pause):
		return min(2*pause, retryPauseMax), nil
	case <-tried.activated:
		return retryPauseMin, nil
	case <-tried.leader.Context().Done():
		return retryPauseMin, nil
	case <-s.lessor.stopped:
		return 0, rpctypes.ErrGRPCStopped
	case <-waiting.Done():
	}
	if ended := etcdapi.ContextError(ctx); ended != nil {
		return 0, ended
	}
	if !s.View.HasLeader() {
		return 0, rpctypes.ErrGRPCNoLeader
	}
	return 0, rpctypes.ErrGRPCTimeout
}
