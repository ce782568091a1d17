package etcdapi

import (
	"reflect"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// TestTxn: each field is converted to its counterpart.
func TestTxn(t *testing.T) {
	key, end, value := []byte("key"), []byte("kez"), []byte("value")
	get := &pb.RangeRequest{
		Key: key, RangeEnd: end, Limit: 1, Revision: 2,
		SortOrder: pb.RangeRequest_DESCEND, SortTarget: pb.RangeRequest_MOD, KeysOnly: true, CountOnly: true,
		MinModRevision: 3, MaxModRevision: 4, MinCreateRevision: 5, MaxCreateRevision: 6,
	}
	put := &pb.PutRequest{Key: key, Value: value, Lease: 7, PrevKv: true, IgnoreValue: true}
	del := &pb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: true}
	keep := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, IgnoreLease: true}}}
	inner := &pb.TxnRequest{Success: []*pb.RequestOp{keep}}
	got := TxnRequest(&pb.TxnRequest{
		Compare: []*pb.Compare{
			{Result: pb.Compare_GREATER, Target: pb.Compare_VERSION, Key: key, RangeEnd: end,
				TargetUnion: &pb.Compare_Version{Version: 1}},
			{Target: pb.Compare_CREATE, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: 2}},
			{Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: 3}},
			{Target: pb.Compare_LEASE, TargetUnion: &pb.Compare_Lease{Lease: 4}},
			{Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: value}},
			{Target: pb.Compare_MOD, TargetUnion: &pb.Compare_Version{Version: 5}}, // another union than the target's
		},
		Success: []*pb.RequestOp{
			{Request: &pb.RequestOp_RequestRange{RequestRange: get}},
			{Request: &pb.RequestOp_RequestPut{RequestPut: put}},
			{},
		},
		Failure: []*pb.RequestOp{
			{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: del}},
			{Request: &pb.RequestOp_RequestTxn{RequestTxn: inner}},
		},
	})
	want := &kv.TxnRequest{
		Compare: []kv.Compare{
			{Result: kv.CompareGreater, Target: kv.CompareVersion, Key: key, RangeEnd: end, Number: 1},
			{Target: kv.CompareCreate, Number: 2}, {Target: kv.CompareMod, Number: 3},
			{Target: kv.CompareLease, Number: 4},
			{Target: kv.CompareValue, Value: value}, {Target: kv.CompareMod},
		},
		Success: []kv.Op{
			{Range: &kv.RangeRequest{
				Key: key, RangeEnd: end, Limit: 1, Revision: 2,
				SortOrder: kv.SortDescend, SortTarget: kv.SortByMod, KeysOnly: true, CountOnly: true,
				MinModRevision: 3, MaxModRevision: 4, MinCreateRevision: 5, MaxCreateRevision: 6,
			}},
			{Put: &kv.PutRequest{Key: key, Value: value, Lease: 7, PrevKV: true, IgnoreValue: true}},
			{},
		},
		Failure: []kv.Op{
			{DeleteRange: &kv.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKV: true}},
			{Txn: &kv.TxnRequest{Compare: []kv.Compare{},
				Success: []kv.Op{{Put: &kv.PutRequest{Key: key, IgnoreLease: true}}}}},
		},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}
