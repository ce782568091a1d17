package conformance

import (
	"context"
	"errors"
	"fmt"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
)

// rangeStream reads a range as a stream, and merges its parts, which must give the response of Range. The server may
// choose the number of parts, but not which fields each part has.
func (m *member) rangeStream(ctx context.Context, r *pb.RangeRequest) outcome {
	stream, err := m.kv.RangeStream(ctx, r)
	if err != nil {
		return failure(err)
	}
	whole, last := &pb.RangeResponse{}, false
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return failure(err)
		}
		if last {
			return broken("a part follows the one with the header")
		}
		p := part.RangeResponse
		last = p.GetHeader() != nil
		if !last && (len(p.GetKvs()) == 0 || p.More || p.Count != 0) {
			return broken("a part that is not the last: {%s}", text(part))
		}
		proto.Merge(whole, p)
	}
	if !last {
		return broken("the last part has no header")
	}
	maskHeader(whole)
	return outcome{response: whole}
}

// broken returns the outcome of a stream whose response violates the protocol.
func broken(format string, args ...any) outcome {
	return outcome{code: codes.Internal, message: "broken: " + fmt.Sprintf(format, args...)}
}
