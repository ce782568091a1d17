package rpc

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/etcd/requests"
	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	"github.com/balsa-raft/balsa/server/internal/ranges"
)

// RangeStream serves a range in parts, and holds one part in memory however large the range is. All parts are at one
// revision. If that revision is compacted meanwhile, the call fails.
func (s *KVService) RangeStream(r *pb.RangeRequest, stream grpc.ServerStreamingServer[pb.RangeStreamResponse]) error {
	ctx := stream.Context()
	s.RecentKeys.Add(r.Key, false) // the interceptor does not see the requests of streams
	request := requests.Range(r)
	if err := request.Check(); err != nil {
		return etcdapi.StoreError(err)
	}
	if err := checkStreamable(&request); err != nil {
		return err
	}
	if err := s.AwaitReadable(ctx, r.Serializable); err != nil {
		return err
	}
	// A range with a sort target other than the key is sorted even without a sort order, so it must be read whole.
	if request.CountOnly || request.SortTarget != kv.SortByKey {
		got, done, err := s.rangeWhole(ctx, request)
		if err != nil {
			return err
		}
		defer done()
		whole := &pb.RangeResponse{Kvs: etcdapi.KeyValues(got.KVs), More: got.More, Count: got.Count}
		whole.Header = s.View.FillHeader(&pb.ResponseHeader{}, got.Revision)
		return stream.Send(&pb.RangeStreamResponse{RangeResponse: whole})
	}
	return s.sendParts(request, stream)
}

// checkStreamable rejects what etcd does not stream. A sorted or filtered range must be read as a whole.
func checkStreamable(r *kv.RangeRequest) error {
	if r.SortOrder == kv.SortDescend || r.SortOrder == kv.SortAscend && r.SortTarget != kv.SortByKey {
		return status.Error(codes.Unimplemented, "RangeStream does not support custom sort orders")
	}
	if r.MinModRevision != 0 || r.MaxModRevision != 0 || r.MinCreateRevision != 0 || r.MaxCreateRevision != 0 {
		return status.Error(codes.Unimplemented, "RangeStream does not support revision filters")
	}
	return nil
}

// StreamBytes is the memory of a stream: the part being sent, and the next one being encoded.
const StreamBytes = 2 * ranges.PartBytes

func (s *KVService) sendParts(
	request kv.RangeRequest, stream grpc.ServerStreamingServer[pb.RangeStreamResponse],
) error {
	ctx := stream.Context()
	done, err := s.ReserveResponse(ctx, 0, StreamBytes)
	if err != nil {
		return err
	}
	defer done()
	s.Metrics.PagedRanges.Add(1)
	pages := ranges.NewPager(ctx, s.Store, request)
	kvs, err := pages.Next(ranges.PageBytes)
	if err != nil {
		return etcdapi.ClientError(err)
	}
	p := &ranges.Encoder{Pages: pages, KVs: kvs}
	for {
		part := &ranges.Response{Rest: &pb.RangeResponse{}, InStream: true}
		// A stream that has started waits longer for memory than a new call.
		need := int64(max(ranges.PartBytes, ranges.SpaceFor(p.KVs)))
		err := membudget.AwaitResponse(ctx, true, func() error { return memory.Of(ctx).Reserve(ctx, need) })
		if err == nil {
			err = s.encodePart(ctx, p, part)
		}
		if err != nil {
			return etcdapi.ClientError(err)
		}
		if len(p.KVs) > 0 {
			if err := stream.SendMsg(part); err != nil {
				return err
			}
			continue
		}
		if part.Rest.Count, err = s.countAll(pages); err != nil {
			return etcdapi.StoreError(err)
		}
		part.Rest.More = pages.More
		part.Rest.Header = s.View.FillHeader(&pb.ResponseHeader{}, pages.Revision)
		return stream.SendMsg(part)
	}
}
