package grpcmem

import (
	"bytes"
	"runtime"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

func nestedTxn(levels int) (b []byte) {
	for range levels {
		b = protowire.AppendBytes([]byte{2<<3 | 2}, protowire.AppendBytes([]byte{4<<3 | 2}, b))
	}
	return b
}

// TestDecodedBytes: the bound covers what the decoder allocates, for the shapes that expand the most, and is not far
// above it for an ordinary request.
func TestDecodedBytes(t *testing.T) {
	for name, test := range map[string]struct {
		into proto.Message
		wire []byte
	}{
		"empty compares":   {&pb.TxnRequest{}, bytes.Repeat([]byte{1<<3 | 2, 0}, 50_000)},
		"empty operations": {&pb.TxnRequest{}, bytes.Repeat([]byte{2<<3 | 2, 2, 1<<3 | 2, 0}, 50_000)},
		"empty strings":    {&pb.MemberAddRequest{}, bytes.Repeat([]byte{1<<3 | 2, 0}, 50_000)},
		"packed numbers":   {&pb.WatchCreateRequest{}, protowire.AppendBytes([]byte{5<<3 | 2}, make([]byte, 50_000))},
		"nested":           {&pb.TxnRequest{}, nestedTxn(100)},
		"nested too deep":  {&pb.TxnRequest{}, nestedTxn(2000)},
	} {
		bound := DecodedBytes(test.into, test.wire)
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		err := proto.Unmarshal(test.wire, test.into)
		runtime.GC()
		runtime.ReadMemStats(&after)
		taken := int64(after.HeapAlloc+after.StackInuse) - int64(before.HeapAlloc+before.StackInuse)
		if runtime.KeepAlive(test.into); err != nil || taken > bound {
			t.Errorf("%s: %d bytes took %d, and the bound is %d: %v", name, len(test.wire), taken, bound, err)
		}
	}
	put, _ := proto.Marshal(&pb.PutRequest{Key: []byte("a"), Value: make([]byte, 1<<20)})
	if bound := DecodedBytes(&pb.PutRequest{}, put); bound > 1<<10 {
		t.Errorf("a put: %d bytes", bound)
	}
}

// structs counts the messages in m, and m itself.
func structs(m *pb.TxnRequest) int64 {
	n := int64(1 + len(m.Compare))
	for _, op := range append(m.Success, m.Failure...) {
		if n++; op.GetRequestTxn() != nil {
			n += structs(op.GetRequestTxn())
		}
	}
	return n
}

// FuzzDecodedBytes: the walk sees every message that the decoder makes.
func FuzzDecodedBytes(f *testing.F) {
	f.Add(nestedTxn(5))
	f.Add([]byte{9<<3 | 3, 9<<3 | 4, 1<<3 | 2, 0, 1<<3 | 2, 0}) // an unknown group comes first
	f.Fuzz(func(t *testing.T, b []byte) {
		var m pb.TxnRequest
		bound := DecodedBytes(&m, b)
		if proto.Unmarshal(b, &m); bound < 128*structs(&m) {
			t.Errorf("%d bytes for %d messages", bound, structs(&m))
		}
	})
}
