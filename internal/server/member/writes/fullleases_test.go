package writes

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestLeasesGetFull: a lease accepts keys until its expiry would need more memory than there is, plus a few more.
func TestLeasesGetFull(t *testing.T) {
	const fitting, late = 2 * ManyKeys, 25 * putsPerCount // odds of no count in late puts: 1 in 70 billion
	st := memdisk.NewStore()
	s := New(nodetest.Given{Store: st, Node: &nodetest.Lagging{}}.Base(), Parts{Budget: &admit.Budget{}})
	s.Budget.SetCapacity(fitting * tombstoneBytes)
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
	for ; keys <= fitting+late && s.checkLeaseSize(put(7, keys)) == nil; keys++ {
		apply(kv.Command{Put: put(7, keys).Put})
	}
	if keys < fitting || keys > fitting+late {
		t.Fatalf("the lease accepted %d keys, but there is memory to delete only %d", keys, fitting)
	}
	inner := kv.Op{Txn: &kv.TxnRequest{Failure: []kv.Op{put(8, 0), put(7, 0)}}}
	if s.checkLeaseSize(kv.Op{Txn: &kv.TxnRequest{Success: []kv.Op{inner}}}) == nil {
		t.Error("the full lease accepted a key in a transaction")
	}
	if s.checkLeaseSize(put(8, 0)) != nil || s.checkLeaseSize(put(0, 0)) != nil {
		t.Error("a key of another lease, or without one, was rejected")
	}
	apply(kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("0"), RangeEnd: []byte("9")}})
	s.FullLeases.Note(7, int64(keys), time.Now().Add(-2*leaseFullFor))
	if err := s.checkLeaseSize(put(7, 0)); err != nil {
		t.Errorf("a while after most of its keys were deleted: %v", err)
	}
}
