package writes

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestRescansAreBounded: many passes over the same keys are rejected, but any number of disjoint ranges is allowed.
func TestRescansAreBounded(t *testing.T) {
	st := memdisk.NewStore()
	s := New(nodetest.Given{Store: st, Node: &nodetest.Lagging{}}.Base(), Parts{Budget: &admit.Budget{}})
	const keys = 4000
	for i := range keys {
		c := kv.Command{Put: &kv.PutRequest{Key: fmt.Appendf(nil, "/%04d", i)}}
		if i == 0 {
			c.Put.Value = make([]byte, 1<<20)
		}
		applyTo(t, st, c)
	}
	all := kv.Compare{Key: []byte("/"), RangeEnd: []byte{0}}
	value := kv.Compare{Key: []byte("/0000"), Target: kv.CompareValue}
	deleteAll := kv.Op{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("/"), RangeEnd: []byte("0")}}
	nested := kv.Op{Txn: &kv.TxnRequest{Failure: slices.Repeat([]kv.Op{deleteAll}, 50)}}
	var apart []kv.Op
	for i := range keys {
		d := &kv.DeleteRangeRequest{Key: fmt.Appendf(nil, "/%04d", i), RangeEnd: fmt.Appendf(nil, "/%04d", i+2)}
		apart = append(apart, kv.Op{DeleteRange: d})
	}
	check := func(name string, txn kv.TxnRequest, rejected bool) {
		t.Helper()
		if err := s.checkRescans(t.Context(), &txn); (status.Code(err) == codes.ResourceExhausted) != rejected {
			t.Errorf("%s: %v", name, err)
		}
	}
	check("128 compares", kv.TxnRequest{Compare: slices.Repeat([]kv.Compare{all}, 128)}, false)
	check("deletes side by side", kv.TxnRequest{Success: apart}, false)
	check("2,000 compares", kv.TxnRequest{Compare: slices.Repeat([]kv.Compare{all}, 2000)}, true)
	check("compares of a large value", kv.TxnRequest{Compare: slices.Repeat([]kv.Compare{value}, 5000)}, true)
	check("nested deletes", kv.TxnRequest{Success: slices.Repeat([]kv.Op{nested}, 50)}, true)
	applyTo(t, st, kv.Command{DeleteRange: deleteAll.DeleteRange})
	check("compares of deleted keys", kv.TxnRequest{Compare: slices.Repeat([]kv.Compare{all}, 2000)}, true)
}

// TestPagesAreCharged: a read with a limit is cheap in any range, unless it steps over the transaction's
// changes.
func TestPagesAreCharged(t *testing.T) {
	st := memdisk.NewStore()
	s := New(nodetest.Given{
		Store: st, Node: &nodetest.Lagging{},
	}.Base(), Parts{Budget: &admit.Budget{}})
	const keys = 10_000
	var puts, deletes, apart []kv.Op
	for i := range keys {
		key := fmt.Appendf(nil, "/%04d", i)
		puts = append(puts, kv.Op{Put: &kv.PutRequest{Key: key}})
		deletes = append(deletes, kv.Op{DeleteRange: &kv.DeleteRangeRequest{Key: key}})
		apart = append(apart, kv.Op{Range: &kv.RangeRequest{Key: key, RangeEnd: fmt.Appendf(nil, "%sx", key)}})
	}
	applyTo(t, st, kv.Command{Txn: &kv.TxnRequest{Success: puts}})
	applyTo(t, st, kv.Command{Put: &kv.PutRequest{Key: []byte("large"), Value: make([]byte, 1<<20)}})
	reads := func(n int, from, end string, r kv.RangeRequest) []kv.Op {
		r.Key, r.RangeEnd = []byte(from), []byte(end)
		return slices.Repeat([]kv.Op{{Range: &r}}, n)
	}
	first, count := kv.RangeRequest{Limit: 1}, kv.RangeRequest{CountOnly: true}
	last := kv.RangeRequest{Limit: 1, SortOrder: kv.SortDescend}
	deleteAll := []kv.Op{{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("/"), RangeEnd: []byte("0")}}}
	for name, test := range map[string]struct {
		changes, reads []kv.Op
		rejected       bool
	}{
		"first keys":                     {nil, reads(5000, "/", "0", first), false},
		"too many first keys":            {nil, reads(10_000, "/", "\x00", first), true},
		"too many counts":                {nil, reads(10_000, "/", "0", count), true},
		"counts of a small range":        {nil, reads(50_000, "/0000", "/0010", count), false},
		"a large limit, few keys":        {nil, reads(1000, "/0000", "/0010", kv.RangeRequest{Limit: 1 << 62}), false},
		"a large limit":                  {nil, reads(300, "/", "0", kv.RangeRequest{Limit: keys}), true},
		"no limit":                       {nil, reads(300, "/", "0", kv.RangeRequest{}), true},
		"last keys":                      {nil, reads(300, "/", "0", last), true},
		"a large first value":            {nil, reads(5000, "l", "m", first), true},
		"a few reads of a deleted range": {deleteAll, reads(127, "/", "0", first), false},
		"many reads of a deleted range":  {deleteAll, reads(500, "/", "0", first), true},
		"many reads of deleted keys":     {deletes, reads(500, "/", "0", first), true},
		"counts of puts":                 {puts, reads(500, "/", "0", count), false},
		"too many counts of puts":        {puts, reads(5000, "/", "0", count), true},
		"puts, and reads side by side":   {puts, apart, false},
	} {
		err := s.checkRescans(t.Context(), &kv.TxnRequest{Success: slices.Concat(test.changes, test.reads)})
		if (status.Code(err) == codes.ResourceExhausted) != test.rejected {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func applyTo(t *testing.T, st *kv.Store, c kv.Command) {
	t.Helper()
	if err := st.Apply(slices.Values([]balsa.Entry[kv.Command, kv.Response]{{Command: c}})); err != nil {
		t.Fatal(err)
	}
}
