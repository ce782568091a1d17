package leases

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/lease"
)

// Remaining is the result of a query for a lease's TTL.
type Remaining struct {
	Response *pb.LeaseTimeToLiveResponse // without keys
	// IsStoreCurrent is set if this member has applied the query's read index, so that the keys need no further read.
	IsStoreCurrent bool
}

// TimeToLive queries the active lessor, and retries until it responds.
func (s *Manager) TimeToLive(ctx context.Context, id int64) (Remaining, error) {
	waiting, cancel := callctx.Deadline(ctx, s.Timeout)
	defer cancel()
	for pause := retryPauseMin; ; {
		tried := s.startAttempt()
		response, err := s.askTimeToLive(waiting, tried.leader, id)
		if err == nil || part.IsPermanent(err) {
			return response, err
		}
		pause, err = s.backOff(ctx, waiting, tried, pause)
		if err != nil {
			return Remaining{}, err
		}
	}
}

// WithKeys adds the keys of a lease to a response, and charges the call for them.
func (s *Manager) WithKeys(
	ctx context.Context, r *pb.LeaseTimeToLiveResponse,
) (_ *pb.LeaseTimeToLiveResponse, err error) {
	r.Keys, err = s.Store.LeaseKeysContext(ctx, r.ID)
	if err != nil {
		return nil, err
	}
	if _, ok := s.Store.Lease(r.ID); !ok { // it has expired meanwhile, and would look alive without keys
		return &pb.LeaseTimeToLiveResponse{ID: r.ID, TTL: -1}, nil
	}
	return r, nil
}

// askTimeToLive queries the leader, which may be this member.
func (s *Manager) askTimeToLive(ctx context.Context, leader *part.Leadership, id int64) (Remaining, error) {
	if s.View.IsLeader() {
		return s.LocalTimeToLive(ctx, id)
	}
	conn, err := s.leaseConn(leader)
	if err != nil {
		return Remaining{}, err
	}
	ctx, cancel := leader.Bind(ctx)
	defer cancel()
	var confirmed []renewal.Result
	var confirming sync.WaitGroup
	if s.confirmsSooner(leader) {
		confirming.Go(func() {
			results, ok := s.confirmAtFollower(ctx, leader, &renewals{ids: []int64{id}, look: true})
			if ok {
				confirmed = results
				cancel()
			}
		})
	}
	response, err := pb.NewLeaseClient(conn).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
	cancel()
	confirming.Wait()
	if confirmed != nil {
		response, err = timeToLiveResponse(id, confirmed[0])
	}
	return Remaining{Response: response, IsStoreCurrent: confirmed != nil}, err
}

// LocalTimeToLive queries this member's lessor.
func (s *Manager) LocalTimeToLive(ctx context.Context, id int64) (Remaining, error) {
	results, index, err := s.lessor.serve(ctx, &renewals{ids: []int64{id}, look: true})
	if err != nil {
		return Remaining{}, err
	}
	response, err := timeToLiveResponse(id, results[0])
	if err != nil {
		return Remaining{}, err
	}
	applied, err := s.Node.Read(ctx, balsa.Local)
	return Remaining{Response: response, IsStoreCurrent: err == nil && applied >= index}, nil
}

func timeToLiveResponse(id int64, r renewal.Result) (*pb.LeaseTimeToLiveResponse, error) {
	switch r.TTL {
	case 0:
		return &pb.LeaseTimeToLiveResponse{ID: id, TTL: -1}, nil
	case renewal.TTLNotYet:
		return nil, lease.ErrNotYet
	}
	return &pb.LeaseTimeToLiveResponse{ID: id, TTL: int64(r.Left.Seconds()), GrantedTTL: r.TTL}, nil
}

// RandomID returns an ID for a grant that names none.
func RandomID() int64 { return 1 + rand.Int64N(math.MaxInt64) }

// TTLMin returns etcd's minimum TTL, in seconds: one and a half election timeouts.
func (s *Manager) TTLMin() int64 {
	ticks := int64(s.ElectionTimeout / s.HeartbeatInterval)
	return int64(math.Ceil((time.Duration(3*ticks/2) * s.HeartbeatInterval).Seconds()))
}
