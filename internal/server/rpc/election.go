package rpc

import (
	"bytes"
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrency"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrencypb"
)

// These have etcd's texts.
var (
	errNoLeaderKey = errors.New(`"leader" field must be provided`)
	errNoneElected = errors.New("election: no leader")
)

// electionService is etcd's v3electionpb.Election: elections for clients that do not implement etcd's recipe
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
	entry, err := s.enqueue(ctx, queue, r.Lease, r.Value)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(entry.Value, r.Value) { // the client campaigned before, with another value
		_, err = queue.Replace(ctx, entry, r.Value)
	}
	if err != nil {
		abandon(ctx, queue, entry)
		return nil, err
	}
	if !entry.First {
		if _, err := s.awaitTurn(ctx, queue, entry, concurrency.ErrNotLeader); err != nil {
			return nil, err
		}
	}
	return &concurrencypb.CampaignResponse{
		Header: queueHeader(entry.Header),
		Leader: &concurrencypb.LeaderKey{Name: r.Name, Key: entry.Key, Rev: entry.Revision, Lease: entry.Lease},
	}, nil
}

// entryOf returns the queue and the queue entry of a key that campaign has returned.
func (s *electionService) entryOf(
	ctx context.Context, k *concurrencypb.LeaderKey,
) (*concurrency.Queue, *concurrency.Place, error) {
	if k == nil {
		return nil, nil, errNoLeaderKey
	}
	lease, err := s.lease(ctx, k.Lease, k.Key, nil)
	entry := &concurrency.Place{Key: k.Key, Revision: k.Rev, Lease: lease}
	return concurrency.NewQueue(s.queues, string(k.Name)), entry, err
}

func (s *electionService) proclaim(
	ctx context.Context, r *concurrencypb.ProclaimRequest,
) (*concurrencypb.ProclaimResponse, error) {
	queue, entry, err := s.entryOf(ctx, r.Leader)
	if err != nil {
		return nil, err
	}
	header, err := queue.Replace(ctx, entry, r.Value)
	if err != nil {
		return nil, err
	}
	return &concurrencypb.ProclaimResponse{Header: queueHeader(header)}, nil
}

func (s *electionService) resign(
	ctx context.Context, r *concurrencypb.ResignRequest,
) (*concurrencypb.ResignResponse, error) {
	queue, entry, err := s.entryOf(ctx, r.Leader)
	if err != nil {
		return nil, err
	}
	header, err := queue.Leave(ctx, entry)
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

// observe sends the leader's key, and again at each change, until the client disconnects.
func (s *electionService) observe(stream grpc.ServerStream) error {
	r := &concurrencypb.LeaderRequest{}
	if err := stream.RecvMsg(r); err != nil {
		return err
	}
	ctx, done, err := s.startWait(stream.Context())
	if err != nil {
		return err
	}
	defer done()
	var failed error
	var sent *mvccpb.KeyValue
	queue := concurrency.NewQueue(s.queues, string(r.Name))
	err = queue.Observe(ctx, func(h *pb.ResponseHeader, leader *mvccpb.KeyValue) bool {
		if leader.ModRevision == sent.GetModRevision() && bytes.Equal(leader.Key, sent.GetKey()) {
			return true // it was read again after a compaction
		}
		sent = &mvccpb.KeyValue{Key: leader.Key, ModRevision: leader.ModRevision}
		failed = stream.SendMsg(&concurrencypb.LeaderResponse{Header: queueHeader(h), Kv: queueKeyValue(leader)})
		return failed == nil
	})
	if failed != nil {
		return failed
	}
	return queueError(ctx, err)
}
