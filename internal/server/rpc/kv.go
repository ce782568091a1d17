package rpc

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/call/ranges"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/compaction"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/member/writes"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/metrics/usage"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// KVService is etcdserverpb.KV. Its methods are on the hot path, so they allocate each response as one block.
type KVService struct {
	pb.UnimplementedKVServer
	store      part.Store
	view       *part.View
	metrics    *metrics.Metrics
	budget     *admit.Budget
	recentKeys *usage.RecentKeys
	reads      *reads.Barrier
	streams    *member.Streams
	responses  *admit.Reserver
	writes     *writes.Proposer
	compaction *compaction.Manager
}

// NewKVService returns the service of a member.
func NewKVService(m *member.Member) *KVService {
	return &KVService{
		store: m.Store, view: m.View, metrics: m.Metrics, budget: m.Budget,
		recentKeys: m.RecentKeys, reads: m.Reads, streams: m.Streams, responses: m.Responses, writes: m.Writes,
		compaction: m.Compaction,
	}
}

func (s *KVService) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	request := etcdapi.RangeRequest(r)
	if err := request.Check(); err != nil {
		return nil, etcdapi.StoreError(err)
	}
	if err := s.reads.AwaitReadable(ctx, r.Serializable); err != nil {
		return nil, err
	}
	started := time.Now()
	if c, ok := ctx.(*callctx.Unary); ok && ranges.InKeyOrder(&request) {
		response, err := s.rangeInOrder(c, request)
		s.metrics.ObserveRange(started, err)
		return response, err
	}
	got, done, err := s.rangeWhole(ctx, request)
	s.metrics.ObserveRange(started, err)
	if err != nil {
		return nil, err
	}
	defer done()
	block := &struct {
		response pb.RangeResponse
		header   pb.ResponseHeader
	}{}
	etcdapi.FillRange(&block.response, &got)
	block.response.Header = s.view.FillHeader(&block.header, got.Revision)
	return &block.response, nil
}

func (s *KVService) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	got, err := s.writes.Propose(ctx, r, kv.Command{Put: etcdapi.PutRequest(r)})
	if err != nil {
		return nil, err
	}
	block := &struct {
		response pb.PutResponse
		header   pb.ResponseHeader
	}{}
	block.response.PrevKv = etcdapi.KeyValue(got.Put.PrevKV)
	block.response.Header = s.view.FillHeader(&block.header, got.Put.Revision)
	return &block.response, nil
}

func (s *KVService) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	got, err := s.writes.Propose(ctx, r, kv.Command{DeleteRange: etcdapi.DeleteRangeRequest(r)})
	if err != nil {
		return nil, err
	}
	d := got.DeleteRange
	return &pb.DeleteRangeResponse{
		Header:  s.view.FillHeader(&pb.ResponseHeader{}, d.Revision),
		Deleted: d.Deleted, PrevKvs: etcdapi.KeyValues(d.PrevKVs),
	}, nil
}

func (s *KVService) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	got, err := s.runTxn(ctx, r)
	if err != nil {
		return nil, err
	}
	block := &struct {
		response pb.TxnResponse
		header   pb.ResponseHeader
	}{}
	etcdapi.FillTxn(&block.response, got)
	block.response.Header = s.view.FillHeader(&block.header, got.Revision)
	return &block.response, nil
}

// runTxn proposes a transaction, unless it is read-only.
func (s *KVService) runTxn(ctx context.Context, r *pb.TxnRequest) (*kv.TxnResponse, error) {
	request := etcdapi.TxnRequest(r)
	if !request.ReadOnly() {
		got, err := s.writes.Propose(ctx, r, kv.Command{Txn: request})
		if err != nil {
			return nil, err
		}
		return got.Txn, nil
	}
	if err := request.Check(s.writes.TxnLimits()); err != nil {
		return nil, etcdapi.StoreError(err)
	}
	if err := s.reads.AwaitReadable(ctx, serializable(r)); err != nil {
		return nil, err
	}
	if got, err := s.readSmallTxn(ctx, request); err != kv.ErrNotSmall {
		return got, err
	}
	done, err := s.responses.Reserve(ctx, kv.Op{Txn: request})
	if err != nil {
		return nil, err
	}
	defer done()
	got, err := s.store.ReadTxnContext(ctx, *request)
	if err != nil {
		return nil, etcdapi.ClientError(err)
	}
	return &got, nil
}

// serializable reports whether a read-only transaction may be served from local state: it has reads, and all of them
// are serializable.
func serializable(r *pb.TxnRequest) bool {
	reads := 0
	for _, branch := range [][]*pb.RequestOp{r.Success, r.Failure} {
		for _, op := range branch {
			if !op.GetRequestRange().GetSerializable() {
				return false
			}
			reads++
		}
	}
	return reads > 0
}

// Compact compacts the history. The space is freed in any case; with Physical, the response waits for that.
func (s *KVService) Compact(ctx context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	got, err := s.writes.Propose(ctx, r, kv.Command{Compact: &kv.CompactRequest{Revision: r.Revision}})
	if err == nil && r.Physical {
		err = s.compaction.AwaitTrimmed(ctx, r.Revision)
	}
	if err != nil {
		return nil, err
	}
	return &pb.CompactionResponse{Header: s.view.FillHeader(&pb.ResponseHeader{}, got.Compact.Revision)}, nil
}
