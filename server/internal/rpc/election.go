package rpc

import (
	"bytes"
	"context"
	"errors"

	"github.com/balsa-raft/balsa/internal/etcd/concurrency"
	"github.com/balsa-raft/balsa/server/concurrencypb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
)

// These have etcd's texts.
var (
	errNoLeaderKey = errors.New(`"leader" field must be provided`)
	errNoneElected = errors.New("election: no leader")
)

// electionService is etcd's v3electionpb.Election: elections for clients that do not follow etcd's recipe
// themselves.
type electionService struct{ *queues }

func (s *electionService) description() *grpc.ServiceDesc {
	const name = "v3electionpb.Election"
	return &grpc.ServiceDesc{
		ServiceName: name,
		Methods: []grpc.MethodDesc{
			queueMethod(s.queues, name, "Campaign", s.campaign), queueMethod(s.queues, name, "Proclaim", s.proclaim),
			queueMethod(s.queues, name, "Leader", s.leader), queueMethod(s.queues, name, "Resign", s.resign),
		},
		Streams: []grpc.StreamDesc{{
			StreamName: "Observe", ServerStreams: true,
			Handler: func(_ any, stream grpc.ServerStream) error { return s.observe(stream) },
		}},
	}
}

// campaign responds once the client is elected. If the client disconnects first, its key is deleted.
func (s *electionService) campaign(
	ctx context.Context, r *concurrencypb.CampaignRequest,
) (*concurrencypb.CampaignResponse, error) {
	queue := concurrency.NewQueue(s.queues, string(r.Name))
	place, err := s.enter(ctx, queue, r.Lease, r.Value)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(place.Value, r.Value) { // the client stood for election before, with another value
		_, err = queue.Replace(ctx, place, r.Value)
	}
	if err == nil && !place.First {
		err = queue.Wait(ctx, place)
	}
	if err != nil {
		queue.Leave(context.WithoutCancel(ctx), place) // if this fails, the key goes with its lease
		return nil, err
	}
	return &concurrencypb.CampaignResponse{
		Header: queueHeader(place.Header),
		Leader: &concurrencypb.LeaderKey{Name: r.Name, Key: place.Key, Rev: place.Revision, Lease: place.Lease},
	}, nil
}

// placeOf returns the queue and the place of a key that campaign has returned.
func (s *electionService) placeOf(
	ctx context.Context, k *concurrencypb.LeaderKey,
) (*concurrency.Queue, *concurrency.Place, error) {
	if k == nil {
		return nil, nil, errNoLeaderKey
	}
	lease, err := s.lease(ctx, k.Lease, k.Key, nil)
	place := &concurrency.Place{Key: k.Key, Revision: k.Rev, Lease: lease}
	return concurrency.NewQueue(s.queues, string(k.Name)), place, err
}

func (s *electionService) proclaim(
	ctx context.Context, r *concurrencypb.ProclaimRequest,
) (*concurrencypb.ProclaimResponse, error) {
	queue, place, err := s.placeOf(ctx, r.Leader)
	if err != nil {
		return nil, err
	}
	header, err := queue.Replace(ctx, place, r.Value)
	if err != nil {
		return nil, err
	}
	return &concurrencypb.ProclaimResponse{Header: queueHeader(header)}, nil
}

func (s *electionService) resign(
	ctx context.Context, r *concurrencypb.ResignRequest,
) (*concurrencypb.ResignResponse, error) {
	queue, place, err := s.placeOf(ctx, r.Leader)
	if err != nil {
		return nil, err
	}
	header, err := queue.Leave(ctx, place)
	if err != nil {
		return nil, err
	}
	return &concurrencypb.ResignResponse{Header: queueHeader(header)}, nil
}

func (s *electionService) leader(
	ctx context.Context, r *concurrencypb.LeaderRequest,
) (*concurrencypb.LeaderResponse, error) {
	got, err := concurrency.NewQueue(s.queues, string(r.Name)).First(ctx)
	if err != nil {
		return nil, err
	}
	if len(got.Kvs) == 0 {
		return nil, errNoneElected
	}
	return &concurrencypb.LeaderResponse{Header: queueHeader(got.Header), Kv: queueKeyValue(got.Kvs[0])}, nil
}

// observe sends the leader's key, and again at each change, for as long as the client listens.
func (s *electionService) observe(stream grpc.ServerStream) error {
	r := &concurrencypb.LeaderRequest{}
	if err := stream.RecvMsg(r); err != nil {
		return err
	}
	ctx, done, err := s.beginWait(stream.Context())
	if err != nil {
		return err
	}
	defer done()
	var failed error
	queue := concurrency.NewQueue(s.queues, string(r.Name))
	err = queue.Observe(ctx, func(h *pb.ResponseHeader, leader *mvccpb.KeyValue) bool {
		failed = stream.SendMsg(&concurrencypb.LeaderResponse{Header: queueHeader(h), Kv: queueKeyValue(leader)})
		return failed == nil
	})
	if failed != nil {
		return failed
	}
	return queueError(ctx, err)
}
