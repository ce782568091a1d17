package writes

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestWritesPayForTheirScans: once a write has scanned many keys in the applier, its client's next ones cost as much.
func TestWritesPayForTheirScans(t *testing.T) {
	from, end := []byte("a"), []byte("b")
	deletes := &kv.DeleteRangeRequest{Key: from, RangeEnd: end}
	nested := &kv.TxnRequest{Failure: []kv.Op{{Range: &kv.RangeRequest{Key: from, RangeEnd: end, CountOnly: true}}}}
	for name, command := range map[string]kv.Command{
		"delete":  {DeleteRange: deletes},
		"compare": {Txn: &kv.TxnRequest{Compare: []kv.Compare{{Key: from, RangeEnd: end}}}},
		"count":   {Txn: &kv.TxnRequest{Success: []kv.Op{{Txn: nested}}}},
	} {
		_, open := newTestWindow()
		client := &fair.Ledger{}
		account := open(client)
		first := costOf(account, &command, 10)
		account.CountScanned(100_000)
		first.learn()
		if next := costOf(open(client), &command, 10); first.bytes > windowMin/8 || next.bytes < windowMin {
			t.Errorf("%s: the first costs %d, and the next %d", name, first.bytes, next.bytes)
		}
		if put := costOf(open(client), &kv.Command{Put: &kv.PutRequest{Key: from}}, 10); put.bytes > 100 {
			t.Errorf("%s: a put then costs %d", name, put.bytes)
		}
	}
}
