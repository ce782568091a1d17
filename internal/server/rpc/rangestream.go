package rpc

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/ranges"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/metrics/usage"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// RangeStream serves a range in parts, and holds one part in memory however large the range is. All parts are at one
// revision, which stays pinned while the client keeps up.
func (s *KVService) RangeStream(r *pb.RangeRequest, stream grpc.ServerStreamingServer[pb.RangeStreamResponse]) error {
	ctx := stream.Context()
	// The interceptor does not see the requests of streams.
	usage.Record(s.recentKeys, r.Key, usage.Use{Client: budget.Of(ctx).Client(), Reads: 1})
	request := etcdapi.RangeRequest(r)
	if err := request.Check(); err != nil {
		return etcdapi.StoreError(err)
	}
	if err := checkStreamable(&request); err != nil {
		return err
	}
	if err := s.reads.AwaitReadable(ctx, r.Serializable); err != nil {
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
		whole.Header = s.view.FillHeader(&pb.ResponseHeader{}, got.Revision)
		account := budget.Of(ctx)
		use := usage.Use{Client: account.Client(), Bytes: int64(proto.Size(whole)), ScannedKeys: account.Scanned()}
		usage.Record(s.recentKeys, r.Key, use)
		return stream.Send(&pb.RangeStreamResponse{RangeResponse: whole})
	}
	return etcdapi.ClientError(s.sendParts(request, stream))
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

const (
	// StreamBytes is the memory of a stream: the part being sent, and the next one being encoded.
	StreamBytes = 2 * grpcmem.PartBytes
	// A stream releases its revision once it lags pinLagMax behind a rate of pinBytesPerSecond, and then fails if the
	// revision is compacted. Otherwise a stalled client would keep compactions from freeing space.
	pinLagMax         = 30 * time.Second
	pinBytesPerSecond = 1 << 20
)

// rangeStream is a RangeStream call in key order.
type rangeStream struct {
	*KVService
	stream  grpc.ServerStream
	key     []byte // the first of the range
	pages   *ranges.Pager
	serving context.Context // ends at shutdown, which waits for all pins
	lag     time.Duration   // see pinLagMax
}

func (s *KVService) sendParts(request kv.RangeRequest, stream grpc.ServerStream) error {
	serving, end, err := s.streams.Begin(stream.Context())
	if err != nil {
		return err
	}
	defer end()
	pages, err := ranges.NewPager(stream.Context(), s.store, request)
	if err != nil {
		return err
	}
	defer pages.Unpin()
	done, err := s.responses.ReserveBytes(stream.Context(), 0, StreamBytes)
	if err != nil {
		return err
	}
	defer done()
	r := &rangeStream{KVService: s, stream: stream, key: request.Key, pages: pages, serving: serving}
	for !pages.Ended {
		if err := r.sendPart(); err != nil {
			return err
		}
	}
	return nil
}

// sendPart reads and sends a part whose memory is reserved, and reserves that of the next.
func (r *rangeStream) sendPart() error {
	part := &ranges.Response{InStream: true}
	defer part.Free()
	reserved := r.pages.NextPartBytes()
	if err := r.pages.Read(part, func(bytes int64) bool { return part.Bytes()+bytes <= reserved }); err != nil {
		return err
	}
	client := budget.Of(r.stream.Context()).Client()
	usage.Record(r.recentKeys, r.key, usage.Use{Client: client, Bytes: int64(part.KVs.Len()), ScannedKeys: part.Keys})
	if r.pages.Ended {
		if err := r.completeList(r.pages, &part.Rest); err != nil {
			return err
		}
		r.pages.Unpin() // SendMsg may block
		return r.stream.SendMsg(part)
	}
	started, allowed := time.Now(), time.Duration(part.KVs.Len())*time.Second/pinBytesPerSecond
	keepsUp, cancel := context.WithTimeout(r.serving, pinLagMax-r.lag+allowed)
	defer cancel()
	err := r.pages.Pause(keepsUp, func() error { return r.sendAndReserve(part) })
	r.lag = min(max(0, r.lag+time.Since(started)-allowed), pinLagMax)
	return err
}

func (r *rangeStream) sendAndReserve(part *ranges.Response) error {
	if part.Keys > 0 { // the first key can be larger than the first reservation
		if err := r.stream.SendMsg(part); err != nil {
			return err
		}
	}
	// A stream that has started waits longer for memory than a new call.
	ctx, bytes := r.stream.Context(), r.pages.NextPartBytes()
	return admit.AwaitResponse(ctx, true, func() error { return budget.Of(ctx).Reserve(ctx, bytes) })
}
