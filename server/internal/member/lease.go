package member

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/lease"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
)

// TimeToLive queries the active lessor, and retries until it responds. The response has no keys.
func (s *Member) TimeToLive(ctx context.Context, id int64) (*pb.LeaseTimeToLiveResponse, error) {
	waiting, cancel := s.Deadline(ctx)
	defer cancel()
	for pause := retryPauseMin; ; pause = min(2*pause, retryPauseMax) {
		response, err := s.askTimeToLive(waiting, id)
		if err == nil || raftnode.IsPermanent(err) {
			return response, err
		}
		if err := s.backOff(ctx, waiting, pause); err != nil {
			return nil, err
		}
	}
}

// leaseKeyBytes is the per-key memory overhead in a TimeToLive response.
const leaseKeyBytes = 48

// WithKeys adds the keys of a lease to a response, and charges for them.
func (s *Member) WithKeys(a *memory.Account, r *pb.LeaseTimeToLiveResponse) (_ *pb.LeaseTimeToLiveResponse, err error) {
	s.Store.VisitLeaseKeys(r.ID, func(key string) bool {
		if err = a.Take(int64(leaseKeyBytes + len(key))); err == nil {
			r.Keys = append(r.Keys, []byte(key))
		}
		return err == nil
	})
	if err != nil {
		return nil, err
	}
	if _, ok := s.Store.Lease(r.ID); !ok { // it has expired meanwhile, and would look alive without keys
		return &pb.LeaseTimeToLiveResponse{ID: r.ID, TTL: -1}, nil
	}
	return r, nil
}

// askTimeToLive queries the leader, which may be this member.
func (s *Member) askTimeToLive(ctx context.Context, id int64) (*pb.LeaseTimeToLiveResponse, error) {
	if s.isLeader() {
		return s.LocalTimeToLive(ctx, id)
	}
	leader := s.View.Leader.Load()
	if leader == 0 {
		return nil, errNoLeader
	}
	conn, err := s.Peers.Conn(balsa.NodeID(leader))
	if err != nil {
		return nil, err
	}
	return pb.NewLeaseClient(conn).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
}

func (s *Member) LocalTimeToLive(ctx context.Context, id int64) (*pb.LeaseTimeToLiveResponse, error) {
	status := &lease.Renewal{ID: id, Look: true}
	if err := s.lessor.renew(ctx, []*lease.Renewal{status}); err != nil {
		return nil, err
	}
	switch {
	case status.Err == kv.ErrLeaseNotFound:
		return &pb.LeaseTimeToLiveResponse{ID: id, TTL: -1}, nil
	case status.Err != nil:
		return nil, status.Err
	}
	return &pb.LeaseTimeToLiveResponse{ID: id, TTL: int64(status.Left.Seconds()), GrantedTTL: status.TTL}, nil
}

// LeasesPerRead is how many leases are read from the store at once. Commands wait meanwhile.
const LeasesPerRead = 512

func (s *Member) RenewLocally(ctx context.Context, ids []int64) ([]int64, error) {
	each := make([]*lease.Renewal, len(ids))
	for i, id := range ids {
		each[i] = &lease.Renewal{ID: id}
	}
	if err := s.lessor.renew(ctx, each); err != nil {
		return nil, err
	}
	ttls := make([]int64, len(ids))
	for i, r := range each {
		switch r.Err {
		case nil:
			ttls[i] = r.TTL
		case kv.ErrLeaseNotFound:
		case lease.ErrNotKeeper:
			return nil, r.Err // the other member then looks for the new leader
		default:
			ttls[i] = TTLNotYet
		}
	}
	return ttls, nil
}
