//go:build !race

package api_test

import (
	"io"
	"iter"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/balsatest"
)

// discarding is a state machine that allocates nothing.
type discarding struct{}

func (discarding) Apply(batch iter.Seq[balsa.Entry[[]byte, struct{}]]) error {
	batch(func(balsa.Entry[[]byte, struct{}]) bool { return true })
	return nil
}

func (discarding) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func (discarding) Restore(io.Reader) error { return nil }

// TestAllocations bounds the total allocations of three members per call, from the public API to the network. Each call
// runs until all members are idle, and no time passes, so the numbers hardly vary. The test is not parallel:
// AllocsPerRun counts all goroutines. host.TestAllocations has the numbers for batches.
func TestAllocations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := balsatest.NewCluster(t, 3, func() discarding { return discarding{} })
		leader, follower, command := c.Leader().Node(), c.Follower().Node(), make([]byte, 128)
		type node = balsa.Node[[]byte, struct{}]
		propose := func(n *node) error { _, err := n.Propose(t.Context(), command); return err }
		read := func(n *node) error { _, err := n.Read(t.Context(), balsa.Linearizable); return err }
		for _, test := range []struct {
			name  string
			call  func(*node) error
			node  *node
			limit float64
		}{
			{"Propose on the leader", propose, leader, 66},
			{"Propose on a follower", propose, follower, 88},
			{"Read on the leader", read, leader, 43},
			{"Read on a follower", read, follower, 25},
		} {
			got := testing.AllocsPerRun(200, func() {
				if err := test.call(test.node); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			})
			if got > test.limit {
				t.Errorf("%s: %v allocations, the limit is %v", test.name, got, test.limit)
			}
		}
	})
}
