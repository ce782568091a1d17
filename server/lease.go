package server

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/lease"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// leaseService is etcdserverpb.Lease for clients.
type leaseService struct {
	pb.UnimplementedLeaseServer
	*member
}

// LeaseGrant makes a lease. As in etcd, a time to live that is too short to survive an election is made longer,
// and the client is told.
func (s *leaseService) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	request := kv.LeaseGrantRequest{ID: r.ID, TTL: max(r.TTL, s.ttlMin())}
	for {
		if r.ID == 0 {
			request.ID = 1 + rand.Int64N(math.MaxInt64)
		}
		got, err := s.propose(ctx, r, kv.Command{LeaseGrant: &request})
		if r.ID == 0 && errors.Is(err, rpctypes.ErrGRPCLeaseExist) {
			continue // the id that was drawn is taken
		}
		if err != nil {
			return nil, err
		}
		return &pb.LeaseGrantResponse{
			Header: s.view.fill(&pb.ResponseHeader{}, got.LeaseGrant.Revision), ID: request.ID, TTL: request.TTL,
		}, nil
	}
}

// ttlMin is etcd's shortest time to live, in seconds: one and a half election timeouts.
func (s *leaseService) ttlMin() int64 {
	ticks := int64(s.config.ElectionTimeout / s.config.HeartbeatInterval)
	return int64(math.Ceil((time.Duration(3*ticks/2) * s.config.HeartbeatInterval).Seconds()))
}

// LeaseRevoke ends a lease, and deletes its keys.
func (s *leaseService) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	if err := s.noteLeaseKeys(ctx, r.ID); err != nil {
		return nil, err
	}
	got, err := s.propose(ctx, r, kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: r.ID}})
	if err != nil {
		return nil, err
	}
	return &pb.LeaseRevokeResponse{Header: s.view.fill(&pb.ResponseHeader{}, got.LeaseRevoke.Revision)}, nil
}

// LeaseKeepAlive renews leases. A lease that is gone is answered with a time to live of 0.
func (s *leaseService) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	return keepAliveOn(s.member, stream, s.renewFor)
}

// LeaseTimeToLive says how much time is left of a lease, and which keys are attached to it. The time is -1 if the
// lease is gone.
func (s *leaseService) LeaseTimeToLive(
	ctx context.Context, r *pb.LeaseTimeToLiveRequest,
) (*pb.LeaseTimeToLiveResponse, error) {
	response, err := s.timeToLive(ctx, r.ID)
	if err == nil && r.Keys && response.TTL >= 0 {
		// The keys come from this member's store. From the leader, they would arrive before they could be charged.
		if err = s.ready(ctx, false); err == nil {
			response, err = s.withKeys(memory.Of(ctx), response)
		}
	}
	if err == nil {
		err = s.mayReadAll(ctx, response.Keys)
	}
	if err != nil {
		return nil, err
	}
	revision, _ := s.store.Revision()
	response.Header = s.view.fill(&pb.ResponseHeader{}, revision)
	return response, nil
}

// timeToLive asks the member that keeps the leases until it has an answer, which lacks the keys.
func (s *member) timeToLive(ctx context.Context, id int64) (*pb.LeaseTimeToLiveResponse, error) {
	waiting, cancel := s.deadline(ctx)
	defer cancel()
	for pause := askAgainMin; ; pause = min(2*pause, askAgainMax) {
		response, err := s.askTimeToLive(waiting, id)
		if err == nil || raftnode.IsPermanent(err) {
			return response, err
		}
		if err := s.askAgain(ctx, waiting, pause); err != nil {
			return nil, err
		}
	}
}

// leaseKeyBytes is what a key of a lease takes in a response besides its bytes.
const leaseKeyBytes = 48

// withKeys adds the keys of a lease to a response, and charges for them.
func (s *member) withKeys(a *memory.Account, r *pb.LeaseTimeToLiveResponse) (_ *pb.LeaseTimeToLiveResponse, err error) {
	s.store.VisitLeaseKeys(r.ID, func(key string) bool {
		if err = a.Take(int64(leaseKeyBytes + len(key))); err == nil {
			r.Keys = append(r.Keys, []byte(key))
		}
		return err == nil
	})
	if err != nil {
		return nil, err
	}
	if _, ok := s.store.Lease(r.ID); !ok { // it has ended meanwhile, and would look alive without keys
		return &pb.LeaseTimeToLiveResponse{ID: r.ID, TTL: -1}, nil
	}
	return r, nil
}

// askTimeToLive asks this member if it leads, and else the leader.
func (s *member) askTimeToLive(ctx context.Context, id int64) (*pb.LeaseTimeToLiveResponse, error) {
	if s.leads() {
		return s.timeToLiveHere(ctx, id)
	}
	leader := s.view.leader.Load()
	if leader == 0 {
		return nil, errNoLeaderToAsk
	}
	conn, err := s.peers.Conn(balsa.NodeID(leader))
	if err != nil {
		return nil, err
	}
	return pb.NewLeaseClient(conn).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
}

func (s *member) timeToLiveHere(ctx context.Context, id int64) (*pb.LeaseTimeToLiveResponse, error) {
	look := &lease.Renewal{ID: id, Look: true}
	if err := s.lessor.renew(ctx, []*lease.Renewal{look}); err != nil {
		return nil, err
	}
	switch {
	case look.Err == kv.ErrLeaseNotFound:
		return &pb.LeaseTimeToLiveResponse{ID: id, TTL: -1}, nil
	case look.Err != nil:
		return nil, look.Err
	}
	return &pb.LeaseTimeToLiveResponse{ID: id, TTL: int64(look.Left.Seconds()), GrantedTTL: look.TTL}, nil
}

// leasesPerRead is how many leases are read from the store at once. Commands wait meanwhile.
const leasesPerRead = 512

// leaseStatusBytes is what a lease takes in the list of all.
const leaseStatusBytes = 80

// LeaseLeases lists the leases that this member knows of, in the order in which they were granted.
func (s *leaseService) LeaseLeases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	revision, _ := s.store.Revision()
	response := &pb.LeaseLeasesResponse{Header: s.view.fill(&pb.ResponseHeader{}, revision)}
	for last := uint64(0); ; {
		some := s.store.LeasesAfter(last, leasesPerRead)
		if err := memory.Of(ctx).Await(ctx, int64(len(some))*leaseStatusBytes); err != nil {
			return nil, err
		}
		for _, l := range some {
			response.Leases = append(response.Leases, &pb.LeaseStatus{ID: l.ID})
			last = l.Grant
		}
		if len(some) < leasesPerRead {
			return response, nil
		}
	}
}

// keeperService is etcdserverpb.Lease for other members. They pass their clients' renewals on to the member that
// keeps the leases. A keeperService itself passes nothing on: for a moment, two members may each take the other
// one for the leader.
type keeperService struct {
	pb.UnimplementedLeaseServer
	*member
}

// LeaseKeepAlive answers with ttlNotYet if the other member has to ask again.
func (s *keeperService) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	if !saysOff(stream.Context()) {
		return keepAliveOn(s.member, stream, s.renewHere)
	}
	return keepAliveOn(s.member, stream, func(ctx context.Context, ids []int64) ([]int64, error) {
		ttls, err := s.renewHere(ctx, ids)
		if err == nil && s.store.Auth().Enabled() {
			for i := range ttls {
				ttls[i] = ttlNotYet
			}
		}
		return ttls, err
	})
}

func (s *member) renewHere(ctx context.Context, ids []int64) ([]int64, error) {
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
			ttls[i] = ttlNotYet
		}
	}
	return ttls, nil
}

// LeaseTimeToLive fails if the other member has to ask again. Only members of 0.2.0 ask for the keys.
func (s *keeperService) LeaseTimeToLive(
	ctx context.Context, r *pb.LeaseTimeToLiveRequest,
) (*pb.LeaseTimeToLiveResponse, error) {
	response, err := s.timeToLiveHere(ctx, r.ID)
	if err != nil || !r.Keys {
		return response, err
	}
	var account memory.Account
	account.Open(&s.budget.Budget)
	defer account.Close()
	response, err = s.withKeys(&account, response)
	return response, s.budget.ClientError(err)
}
