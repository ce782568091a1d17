package ranges

import (
	"encoding/binary"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
)

// kvsField is the number of the field kvs in RangeResponse.
const kvsField = 2

// Response is a RangeResponse whose keys are already encoded. It is sent as a unary response, or as part of a stream.
// A LeaseLeasesResponse has the same field numbers, so it can be sent in this form too.
type Response struct {
	Rest     pb.RangeResponse // without keys
	Keys     int64
	KVs      grpcmem.Parts
	InStream bool
}

// Bytes returns the memory that the keys take.
func (r *Response) Bytes() int64 { return r.KVs.Layout().Bytes }

// Encode moves the keys into a message of the call, with its fields in field number order.
func (r *Response) Encode(call *grpcmem.Call) (*grpcmem.Encoded, error) {
	head, err := proto.Marshal(&pb.RangeResponse{Header: r.Rest.Header})
	if err != nil {
		return nil, err
	}
	tail, err := proto.Marshal(&pb.RangeResponse{More: r.Rest.More, Count: r.Rest.Count})
	if err != nil {
		return nil, err
	}
	if r.InStream { // a RangeStreamResponse, whose only field is the RangeResponse
		bytes := len(head) + r.KVs.Len() + len(tail)
		head = append(binary.AppendUvarint(protowire.AppendTag(nil, 1, protowire.BytesType), uint64(bytes)), head...)
	}
	return call.Adopt(head, &r.KVs, tail)
}

// Free recycles the buffers of the keys, unless Encode has moved them. r may be nil.
func (r *Response) Free() {
	if r != nil {
		r.KVs.Free()
	}
}
