package wirejson

import (
	"encoding/json"
	"reflect"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
)

var (
	header = &pb.ResponseHeader{ClusterId: 1 << 63, MemberId: 2, Revision: 3, RaftTerm: 4}
	key    = &mvccpb.KeyValue{Key: []byte("k\xff"), Value: []byte("value"), ModRevision: 2, Version: 1, Lease: -7}
	list   = &pb.RangeResponse{Header: header, Kvs: []*mvccpb.KeyValue{key, {}, key}, More: true, Count: 9}

	usual = []proto.Message{
		list, &pb.PutResponse{Header: &pb.ResponseHeader{}}, &pb.DefragmentResponse{},
		&pb.TxnResponse{Succeeded: true, Responses: []*pb.ResponseOp{
			{Response: &pb.ResponseOp_ResponseRange{ResponseRange: list}},
			{Response: &pb.ResponseOp_ResponseTxn{ResponseTxn: &pb.TxnResponse{}}},
		}},
		&pb.WatchResponse{CancelReason: "why", Events: []*mvccpb.Event{{Type: mvccpb.Event_DELETE, PrevKv: key}, {}}},
		&pb.LeaseTimeToLiveResponse{TTL: -1, Keys: [][]byte{[]byte("a"), nil}},
	}
	unusual = []proto.Message{
		&pb.HashResponse{Hash: 7}, &pb.WatchResponse{CancelReason: "\"é\"\n"},
		&pb.WatchResponse{Events: []*mvccpb.Event{{Type: 9}}},
		&pb.WatchCreateRequest{Filters: []pb.WatchCreateRequest_FilterType{1}},
		&durationpb.Duration{}, structpb.NewStringValue("s"),
	}
)

func encode(t testing.TB, m proto.Message) []byte {
	encoded, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

// TestUsualResponsesAreNotDecoded: the fuzz test would pass even if protojson did all the work.
func TestUsualResponsesAreNotDecoded(t *testing.T) {
	for _, m := range usual {
		if _, ok := appendMessage(nil, layoutOf(m.ProtoReflect().Descriptor()), encode(t, m)); !ok {
			t.Errorf("%T was left to protojson", m)
		}
	}
}

// FuzzAppend compares with protojson, for any bytes.
func FuzzAppend(f *testing.F) {
	messages := append(usual, unusual...)
	for i, m := range messages {
		f.Add(uint8(i), encode(f, m))
		f.Add(uint8(i), append(encode(f, m), encode(f, m)...))
	}
	f.Add(uint8(0), []byte{4 << 3, 0})                             // a count of zero
	f.Add(uint8(0), []byte{4 << 3, 1, 4 << 3, 2})                  // two counts
	f.Add(uint8(3), []byte{3<<3 | 2, 4, 1<<3 | 2, 0, 2<<3 | 2, 0}) // two fields of a oneof
	f.Fuzz(func(t *testing.T, i uint8, encoded []byte) {
		kind := messages[int(i)%len(messages)].ProtoReflect().Type()
		got, err := Append([]byte(" "), kind, encoded)
		m := kind.New().Interface()
		var want []byte
		wantErr := proto.Unmarshal(encoded, m)
		if wantErr == nil {
			want, wantErr = protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
		}
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("got the error %v, want %v", err, wantErr)
		}
		if err != nil {
			return
		}
		if got[0] != ' ' || len(got) > len(want)+1 || !reflect.DeepEqual(parse(t, got), parse(t, want)) {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func parse(t *testing.T, text []byte) (v any) {
	if err := json.Unmarshal(text, &v); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return v
}
