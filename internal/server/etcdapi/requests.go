package etcdapi

import (
	"github.com/balsa-raft/balsa/internal/store/kv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// These functions convert the requests of etcd's API to those of the store. The byte slices are shared, not copied, and
// must not be modified. The result may be invalid: validate it with kv's Check before use.

// RangeRequest converts a range.
func RangeRequest(r *pb.RangeRequest) kv.RangeRequest {
	return kv.RangeRequest{
		Key: r.Key, RangeEnd: r.RangeEnd, Limit: r.Limit, Revision: r.Revision,
		SortOrder: kv.SortOrder(r.SortOrder), SortTarget: kv.SortTarget(r.SortTarget),
		KeysOnly: r.KeysOnly, CountOnly: r.CountOnly,
		MinModRevision: r.MinModRevision, MaxModRevision: r.MaxModRevision,
		MinCreateRevision: r.MinCreateRevision, MaxCreateRevision: r.MaxCreateRevision,
	}
}

// PutRequest converts a put.
func PutRequest(r *pb.PutRequest) *kv.PutRequest {
	return &kv.PutRequest{
		Key: r.Key, Value: r.Value, Lease: r.Lease,
		PrevKV: r.PrevKv, IgnoreValue: r.IgnoreValue, IgnoreLease: r.IgnoreLease,
	}
}

// DeleteRangeRequest converts a delete.
func DeleteRangeRequest(r *pb.DeleteRangeRequest) *kv.DeleteRangeRequest {
	return &kv.DeleteRangeRequest{Key: r.Key, RangeEnd: r.RangeEnd, PrevKV: r.PrevKv}
}

// TxnRequest converts a transaction.
func TxnRequest(r *pb.TxnRequest) *kv.TxnRequest {
	t := &kv.TxnRequest{Compare: make([]kv.Compare, len(r.Compare)), Success: ops(r.Success), Failure: ops(r.Failure)}
	for i, c := range r.Compare {
		t.Compare[i] = compare(c)
	}
	return t
}

// compare uses the operand that matches the target. A missing operand, or one of another kind, counts as zero, as in
// etcd.
func compare(c *pb.Compare) kv.Compare {
	out := kv.Compare{
		Result: kv.CompareResult(c.Result), Target: kv.CompareTarget(c.Target), Key: c.Key, RangeEnd: c.RangeEnd,
	}
	switch c.Target {
	case pb.Compare_VERSION:
		out.Number = c.GetVersion()
	case pb.Compare_CREATE:
		out.Number = c.GetCreateRevision()
	case pb.Compare_MOD:
		out.Number = c.GetModRevision()
	case pb.Compare_LEASE:
		out.Number = c.GetLease()
	case pb.Compare_VALUE:
		out.Value = c.GetValue()
	}
	return out
}

func ops(in []*pb.RequestOp) []kv.Op {
	if len(in) == 0 {
		return nil
	}
	out := make([]kv.Op, len(in))
	for i, op := range in {
		switch op := op.Request.(type) {
		case *pb.RequestOp_RequestRange:
			r := RangeRequest(op.RequestRange)
			out[i].Range = &r
		case *pb.RequestOp_RequestPut:
			out[i].Put = PutRequest(op.RequestPut)
		case *pb.RequestOp_RequestDeleteRange:
			out[i].DeleteRange = DeleteRangeRequest(op.RequestDeleteRange)
		case *pb.RequestOp_RequestTxn:
			out[i].Txn = TxnRequest(op.RequestTxn)
		}
	}
	return out
}
