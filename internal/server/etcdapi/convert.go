package etcdapi

import (
	"github.com/balsa-raft/balsa/internal/store/kv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// The byte slices of the store's responses are immutable, so they are shared instead of copied.

func FillRange(out *pb.RangeResponse, r *kv.RangeResponse) {
	out.More, out.Count = r.More, r.Count
	out.Kvs = KeyValues(r.KVs)
}

func KeyValues(in []kv.KeyValue) []*mvccpb.KeyValue {
	if len(in) == 0 {
		return nil
	}
	block := make([]mvccpb.KeyValue, len(in)) // one allocation for all
	out := make([]*mvccpb.KeyValue, len(in))
	for i := range in {
		out[i] = &block[i]
		fillKeyValue(out[i], &in[i])
	}
	return out
}

func fillKeyValue(out *mvccpb.KeyValue, in *kv.KeyValue) {
	out.Key, out.Value = in.Key, in.Value
	out.CreateRevision, out.ModRevision = in.CreateRevision, in.ModRevision
	out.Version, out.Lease = in.Version, in.Lease
}

func KeyValue(in *kv.KeyValue) *mvccpb.KeyValue {
	if in == nil {
		return nil
	}
	out := &mvccpb.KeyValue{}
	fillKeyValue(out, in)
	return out
}

// FillTxn converts a transaction's responses. As in etcd, an inner response has a header with only the revision, and a
// nested transaction has an empty one.
func FillTxn(out *pb.TxnResponse, r *kv.TxnResponse) {
	out.Succeeded = r.Succeeded
	if len(r.Responses) > 0 {
		out.Responses = make([]*pb.ResponseOp, len(r.Responses))
	}
	for i := range r.Responses {
		out.Responses[i] = responseOp(&r.Responses[i])
	}
}

func responseOp(r *kv.OpResponse) *pb.ResponseOp {
	switch {
	case r.Range != nil:
		out := &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: r.Range.Revision}}
		FillRange(out, r.Range)
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: out}}
	case r.Put != nil:
		out := &pb.PutResponse{Header: &pb.ResponseHeader{Revision: r.Put.Revision}, PrevKv: KeyValue(r.Put.PrevKV)}
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponsePut{ResponsePut: out}}
	case r.DeleteRange != nil:
		out := &pb.DeleteRangeResponse{
			Header:  &pb.ResponseHeader{Revision: r.DeleteRange.Revision},
			Deleted: r.DeleteRange.Deleted, PrevKvs: KeyValues(r.DeleteRange.PrevKVs),
		}
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: out}}
	case r.Txn != nil:
		out := &pb.TxnResponse{Header: &pb.ResponseHeader{}}
		FillTxn(out, r.Txn)
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseTxn{ResponseTxn: out}}
	}
	return &pb.ResponseOp{}
}
