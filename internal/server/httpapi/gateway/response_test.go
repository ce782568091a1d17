package gateway

import (
	"testing"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
)

// TestReportsAreDecoded: the diagnosis and the history reach HTTP clients, such as the web console, with a body.
func TestReportsAreDecoded(t *testing.T) {
	sent, err := grpcjson.Encode(map[string]bool{"healthy": true})
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := proto.Marshal(sent)
	if err != nil {
		t.Fatal(err)
	}
	received := &grpcjson.Response{}
	if err := new(httpCodec).Unmarshal(mem.BufferSlice{mem.SliceBuffer(encoded)}, received); err != nil {
		t.Fatal(err)
	}
	if !proto.Equal(received, sent) {
		t.Errorf("the handler gets %q of type %q", received.Data, received.ContentType)
	}
}
