package rpc

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/ranges"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
	"github.com/balsa-raft/balsa/internal/server/member/leases"
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/member/writes"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// LeaseService is etcdserverpb.Lease for clients.
type LeaseService struct {
	pb.UnimplementedLeaseServer
	config    *member.Config
	store     part.Store
	view      *part.View
	metrics   *metrics.Metrics
	reads     *reads.Barrier
	routing   *forward.Router
	access    *access.Checker
	responses *admit.Reserver
	writes    *writes.Proposer
	leases    *leases.Manager
	forwarder *forward.Forwarder

	keepAlives *keepAliveServer
}

// NewLeaseService returns the service of a member.
func NewLeaseService(m *member.Member) *LeaseService {
	return &LeaseService{
		config: &m.Config, store: m.Store, view: m.View, metrics: m.Metrics, reads: m.Reads, routing: m.Routing,
		access: m.Access, responses: m.Responses, writes: m.Writes, leases: m.Leases, forwarder: m.Forwarder,
		keepAlives: newKeepAliveServer(m),
	}
}

// LeaseGrant creates a lease. As in etcd, a TTL that is too short to survive an election is raised, and the response
// has the new value.
func (s *LeaseService) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	request := kv.LeaseGrantRequest{ID: r.ID, TTL: max(r.TTL, s.leases.TTLMin())}
	for {
		if r.ID == 0 {
			request.ID = leases.RandomID()
		}
		got, err := s.writes.Propose(ctx, r, kv.Command{LeaseGrant: &request})
		if r.ID == 0 && errors.Is(err, rpctypes.ErrGRPCLeaseExist) {
			continue // the random ID is taken
		}
		if err != nil {
			return nil, err
		}
		return &pb.LeaseGrantResponse{
			Header: s.view.FillHeader(&pb.ResponseHeader{}, got.LeaseGrant.Revision), ID: request.ID, TTL: request.TTL,
		}, nil
	}
}

// LeaseRevoke revokes a lease and deletes its keys.
func (s *LeaseService) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	if err := s.noteLeaseKeys(ctx, r.ID); err != nil {
		return nil, err
	}
	got, err := s.writes.Propose(ctx, r, kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: r.ID}})
	if err != nil {
		return nil, err
	}
	return &pb.LeaseRevokeResponse{Header: s.view.FillHeader(&pb.ResponseHeader{}, got.LeaseRevoke.Revision)}, nil
}

// LeaseKeepAlive renews leases. A lease that no longer exists gets a TTL of 0.
func (s *LeaseService) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	return s.keepAlives.serveStream(stream, (&renewer{LeaseService: s}).renew, false)
}

// LeaseTimeToLive returns a lease's remaining TTL and its keys. The TTL is -1 if the lease no longer exists.
func (s *LeaseService) LeaseTimeToLive(
	ctx context.Context, r *pb.LeaseTimeToLiveRequest,
) (*pb.LeaseTimeToLiveResponse, error) {
	remaining, err := s.leases.TimeToLive(ctx, r.ID)
	response := remaining.Response
	if err == nil && r.Keys && response.TTL >= 0 {
		// The keys come from this member's store. From the leader, they would arrive before they could be charged.
		if !remaining.IsStoreCurrent {
			err = s.reads.AwaitReadable(ctx, false)
		}
		if err == nil {
			response, err = s.leases.WithKeys(ctx, response)
		}
	}
	if err == nil {
		err = s.access.AuthorizeKeys(ctx, response.Keys)
	}
	if err != nil {
		return nil, err
	}
	revision, _ := s.store.Revision()
	response.Header = s.view.FillHeader(&pb.ResponseHeader{}, revision)
	return response, nil
}

// LeaseLeases lists the leases that this member knows of, in the order in which they were granted. They are in the
// call's Encoded instead of the response: as messages, they would not fit when leases fill the memory.
func (s *LeaseService) LeaseLeases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	revision, _ := s.store.Revision()
	out := &ranges.Response{}
	out.Rest.Header = s.view.FillHeader(&pb.ResponseHeader{}, revision)
	ctx.(*callctx.Unary).Encoded = out
	for last, more := s.store.LastEndedGrant(), true; more; {
		batch := s.store.LeasesAfter(last, part.LeasesPerRead)
		for _, l := range batch {
			if err := appendLeaseStatus(ctx, &out.KVs, l.ID); err != nil {
				return nil, err
			}
			last = l.Grant
		}
		more = len(batch) == part.LeasesPerRead
	}
	done, err := s.responses.ReserveList(ctx, out.Bytes(), out.KVs.Layout())
	if err != nil {
		return nil, err
	}
	done()
	return &pb.LeaseLeasesResponse{Header: out.Rest.Header}, nil
}

// appendLeaseStatus appends an element of LeaseLeasesResponse.Leases.
func appendLeaseStatus(ctx context.Context, out *grpcmem.Parts, id int64) error {
	const leasesField, idField = 2, 1
	size := protowire.SizeTag(idField) + protowire.SizeVarint(uint64(id))
	return budget.Await(ctx, func() error {
		b, err := out.Grow(budget.Of(ctx), protowire.SizeTag(leasesField)+protowire.SizeBytes(size))
		if err != nil {
			return err
		}
		*b = protowire.AppendVarint(protowire.AppendTag(*b, leasesField, protowire.BytesType), uint64(size))
		*b = protowire.AppendVarint(protowire.AppendTag(*b, idField, protowire.VarintType), uint64(id))
		return nil
	})
}

// peerLeaseService is etcdserverpb.Lease for other members, which forward their clients' renewals to the active lessor.
// It never forwards a request itself: for a moment, two members may each believe that the other is the leader.
type peerLeaseService struct {
	pb.UnimplementedLeaseServer
	store  part.Store
	leases *leases.Manager

	keepAlives *keepAliveServer
}

func newPeerLeaseService(m *member.Member) *peerLeaseService {
	return &peerLeaseService{store: m.Store, leases: m.Leases, keepAlives: newKeepAliveServer(m)}
}

// LeaseKeepAlive responds with renewal.TTLNotYet if the other member must retry.
func (s *peerLeaseService) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	authOff := leases.HasAuthOff(stream.Context())
	renew := func(ctx context.Context, ids []int64, _ time.Duration) ([]int64, error) {
		ttls, err := s.leases.RenewLocally(ctx, ids)
		if err == nil && authOff && s.store.Auth().Enabled() {
			for i := range ttls {
				ttls[i] = renewal.TTLNotYet
			}
		}
		return ttls, err
	}
	return s.keepAlives.serveStream(stream, renew, true)
}

// LeaseTimeToLive fails if the other member must retry. That member adds the keys from its own store.
func (s *peerLeaseService) LeaseTimeToLive(
	ctx context.Context, r *pb.LeaseTimeToLiveRequest,
) (*pb.LeaseTimeToLiveResponse, error) {
	remaining, err := s.leases.LocalTimeToLive(ctx, r.ID)
	return remaining.Response, err
}
