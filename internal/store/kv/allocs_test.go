//go:build !race

package kv

import (
	"fmt"
	"slices"
	"testing"
)

// TestAllocations bounds the allocations per command. Every member pays for them, in the goroutine
// that limits the cluster's throughput.
func TestAllocations(t *testing.T) {
	s := openBulk(t, &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << 30}, 1<<30)
	mustApply(s, put("first", "is written at once"))
	const batchSize = 100
	apply := func(command func(key string) Command) func() {
		var batch []logEntry
		for i := range batchSize {
			batch = append(batch, logEntry{Command: command(fmt.Sprint("key", i))})
		}
		return func() {
			if err := s.Apply(slices.Values(batch)); err != nil {
				t.Error(err)
			}
		}
	}
	get := RangeRequest{Key: b("key1")}
	for _, test := range []struct {
		name string
		run  func()
		most float64
	}{
		{"put", apply(func(key string) Command { return put(key, "value") }), 2},
		{"txn", apply(func(key string) Command {
			return txn(TxnRequest{
				Compare: []Compare{{Key: b(key), Target: CompareMod, Result: CompareGreater}},
				Success: []Op{putOp(key, "value")}, Failure: []Op{getOp(key, 0)},
			})
		}), 3},
		{"get", func() {
			for range batchSize {
				s.Range(get)
			}
		}, 3},
	} {
		if got := testing.AllocsPerRun(20, test.run) / batchSize; got > test.most+0.5 {
			t.Errorf("a %s makes %.1f allocations, want at most %.0f", test.name, got, test.most)
		}
	}
}
