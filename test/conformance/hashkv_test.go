package conformance

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// TestHashKV compares the hash of the history after each change and after each compaction, at a put and at a delete. It
// compares only new revisions, because etcd returns the cached earlier hash for a revision at which it has compacted.
func TestHashKV(t *testing.T) {
	p := newPair(t)
	// Other tests have left different histories in etcd and Balsa. Compacting at a change that both have removes the
	// difference.
	base := p.reset(t) + 1
	key := func(i int) []byte { return []byte{"abc"[i%3]} }
	compact := func(revision int64) *pb.CompactionRequest {
		return &pb.CompactionRequest{Revision: revision, Physical: true}
	}
	common := []proto.Message{&pb.PutRequest{Key: key(0)}, compact(base)}
	var requests []proto.Message
	for i := range 12 {
		requests = append(requests, &pb.PutRequest{Key: key(i), Value: []byte{'0' + byte(i)}})
		if i%2 == 1 {
			requests = append(requests, &pb.DeleteRangeRequest{Key: key(i)})
		}
		if i > 0 {
			requests = append(requests, compact(base+int64(i)))
		}
	}
	for _, request := range common {
		p.etcd.mustSend(t, request)
		p.balsa[0].mustSend(t, request)
	}
	for i, request := range requests {
		var hashes [2]*pb.HashKVResponse
		for j, m := range []*member{p.etcd, p.balsa[0]} {
			m.mustSend(t, request)
			var err error
			if hashes[j], err = m.maintenance.HashKV(t.Context(), &pb.HashKVRequest{}); err != nil {
				t.Fatal(err)
			}
			hashes[j].Header = nil
		}
		if !proto.Equal(hashes[0], hashes[1]) {
			t.Errorf("after request %d, %s %s: etcd %s, Balsa %s",
				i, verb(request), text(request), text(hashes[0]), text(hashes[1]))
		}
	}
}
