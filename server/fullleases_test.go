package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// TestLeasesGetFull: a lease takes keys until its end would need more memory than there is, and a few more.
func TestLeasesGetFull(t *testing.T) {
	const fitting, late = 2 * manyKeys, 25 * putsPerCount // so many puts have no count once in 70 billion times
	st := kv.New()
	s := &member{store: st, budget: &membudget.Budget{}, full: &fullLeases{}}
	s.budget.SetRoom(fitting * tombstoneBytes)
	apply := func(c kv.Command) {
		if err := st.Apply(slices.Values([]balsa.Entry[kv.Command, kv.Response]{{Command: c}})); err != nil {
			t.Fatal(err)
		}
	}
	put := func(lease int64, key int) kv.Op {
		return kv.Op{Put: &kv.PutRequest{Key: fmt.Append(nil, key), Lease: lease}}
	}
	apply(kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: 7, TTL: 60}})
	keys := 0
	for ; keys <= fitting+late && s.mayAttach(put(7, keys)) == nil; keys++ {
		apply(kv.Command{Put: put(7, keys).Put})
	}
	if keys < fitting || keys > fitting+late {
		t.Fatalf("the lease takes %d keys, and memory has room to delete %d", keys, fitting)
	}
	inner := kv.Op{Txn: &kv.TxnRequest{Failure: []kv.Op{put(8, 0), put(7, 0)}}}
	if s.mayAttach(kv.Op{Txn: &kv.TxnRequest{Success: []kv.Op{inner}}}) == nil {
		t.Error("it takes one in a transaction")
	}
	if s.mayAttach(put(8, 0)) != nil || s.mayAttach(put(0, 0)) != nil {
		t.Error("a key of another lease, or without one, is refused")
	}
	apply(kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("0"), RangeEnd: []byte("9")}})
	s.full.note(7, int64(keys), time.Now().Add(-2*leaseFullFor))
	if err := s.mayAttach(put(7, 0)); err != nil {
		t.Errorf("a while after most of its keys were deleted: %v", err)
	}
}

// TestFullLeaseIsRefused: clients are told what to do.
func TestFullLeaseIsRefused(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	if s.config.OpenStore != nil {
		t.Skip("a store on disk ends a lease with any number of keys")
	}
	if err := s.grant(t, 7); err != nil {
		t.Fatal(err)
	}
	s.full.note(7, 1e6, time.Now().Add(time.Hour))
	_, err := pb.NewKVClient(s.conn).Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Lease: 7})
	if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "use another lease") {
		t.Errorf("a put: %v", err)
	}
}
