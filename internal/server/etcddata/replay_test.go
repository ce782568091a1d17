package etcddata

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
)

func putOf(key string) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key)}}
}

func alarmOf(kind pb.AlarmType, action pb.AlarmRequest_AlarmAction) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Alarm: &pb.AlarmRequest{MemberID: 1, Alarm: kind, Action: action}}
}

// replayed applies requests to an empty store, and returns its revision.
func replayed(t *testing.T, all ...*pb.InternalRaftRequest) (int64, error) {
	t.Helper()
	var entries []Entry
	for i, q := range all {
		b, err := proto.Marshal(q)
		if err != nil {
			t.Fatal(err)
		}
		entries = append(entries, Entry{Index: uint64(i + 1), Data: b})
	}
	r := Replay{store: memdisk.NewStore(), alarms: alarms{}}
	err := r.Apply(entries)
	revision, _ := r.store.Revision()
	return revision, err
}

// TestReplayUnderAlarms: a request that etcd rejected because of an alarm is not applied here either.
func TestReplayUnderAlarms(t *testing.T) {
	const on, off = pb.AlarmRequest_ACTIVATE, pb.AlarmRequest_DEACTIVATE
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("b")}}}
	inner := &pb.TxnRequest{Failure: []*pb.RequestOp{put}}
	nested := &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Success: []*pb.RequestOp{
		{Request: &pb.RequestOp_RequestTxn{RequestTxn: inner}},
	}}}
	deletes := &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("a")}}
	for name, c := range map[string]struct {
		requests []*pb.InternalRaftRequest
		want     int64
	}{
		"none": {[]*pb.InternalRaftRequest{putOf("a"), deletes, putOf("a")}, 4},
		"full: puts": {
			[]*pb.InternalRaftRequest{putOf("a"), alarmOf(pb.AlarmType_NOSPACE, on), putOf("a"), nested}, 2},
		"full: deletes": {[]*pb.InternalRaftRequest{putOf("a"), alarmOf(pb.AlarmType_NOSPACE, on), deletes}, 3},
		"full, and not again": {
			[]*pb.InternalRaftRequest{alarmOf(pb.AlarmType_NOSPACE, on), alarmOf(pb.AlarmType_NOSPACE, off),
				putOf("a")},
			2},
		"corrupt: deletes": {[]*pb.InternalRaftRequest{putOf("a"), alarmOf(pb.AlarmType_CORRUPT, on), deletes}, 2},
	} {
		if got, err := replayed(t, c.requests...); got != c.want || err != nil {
			t.Errorf("%s: revision %d, %v, want %d", name, got, err, c.want)
		}
	}
}

// TestReplayOfOtherVersions: entries for the API v2 are skipped, and entries of a future kind are rejected.
func TestReplayOfOtherVersions(t *testing.T) {
	old := protowire.AppendBytes(protowire.AppendTag(nil, 2, protowire.BytesType), []byte("SYNC"))
	for _, field := range []protowire.Number{3, 4, 6} { // which are a range, a put and a transaction today
		old = protowire.AppendBytes(protowire.AppendTag(old, field, protowire.BytesType), nil)
	}
	r := Replay{store: memdisk.NewStore()}
	if err := r.Apply([]Entry{{Index: 1, Data: old}, {Index: 2},
		{Index: 3, Kind: 1, Data: []byte("members")}}); err != nil {
		t.Error(err)
	}
	future := protowire.AppendBytes(protowire.AppendTag(nil, 77, protowire.BytesType), nil)
	if err := r.Apply([]Entry{{Index: 1, Data: future}}); err == nil {
		t.Error("a request of an unknown kind is skipped")
	}
}
