package writes

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

func TestLongKeysAreRejected(t *testing.T) {
	used := int64(8<<20 - 1)
	s := New(nodetest.Given{
		Settings: &settings.Settings{MemoryBytes: 256 << 20},
		Disk:     &platform.Disk{KeyMemory: func() int64 { return used }}, Node: &nodetest.Lagging{},
	}.Base(), Parts{Budget: &admit.Budget{}})
	put := func(n int) kv.Op { return kv.Op{Put: &kv.PutRequest{Key: make([]byte, n)}} }
	txn := func(op kv.Op) kv.Op { return kv.Op{Txn: &kv.TxnRequest{Failure: []kv.Op{op, put(1)}}} }
	if err := s.checkLongKeys(put(1 << 20)); err != nil {
		t.Errorf("below the limit: %v", err)
	}
	used++
	for _, op := range []kv.Op{put(shortKeyBytesMax + 1), txn(txn(put(1 << 20)))} {
		if err := s.checkLongKeys(op); status.Code(err) != codes.ResourceExhausted ||
			!strings.Contains(err.Error(), "the limit is 8 MiB") {
			t.Errorf("at the limit: %v", err)
		}
	}
	deletes := kv.Op{DeleteRange: &kv.DeleteRangeRequest{Key: make([]byte, 1<<20)}}
	for _, op := range []kv.Op{put(shortKeyBytesMax), txn(deletes), {}} {
		if err := s.checkLongKeys(op); err != nil {
			t.Errorf("without a long key: %v", err)
		}
	}
}
