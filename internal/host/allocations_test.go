//go:build !race

package host

import "testing"

// TestAllocations bounds what three hosts allocate per call, without the transport. One goroutine steps them, so the
// numbers do not depend on timing. They include the test's own Proposal or Read, and the sectors that memfs copies.
// Lower a limit when it has slack.
func TestAllocations(t *testing.T) {
	command := string(make([]byte, 128))
	propose := func(g *Group) error { return g.Propose(newProposal(command)) }
	read := func(g *Group) error { _, err := g.Read(Linearizable); return err }
	for _, test := range []struct {
		name     string
		call     func(*Group) error
		member   int // 1 leads
		together int
		limit    float64 // for each call
	}{
		{"a lone proposal", propose, 1, 1, 32},
		{"a lone proposal at a follower", propose, 2, 1, 43},
		{"256 proposals", propose, 1, 256, 4.5},
		{"256 proposals at a follower", propose, 2, 256, 4.5},
		{"a lone read", read, 1, 1, 20},
		{"a lone read at a follower", read, 2, 1, 15},
		{"256 reads", read, 1, 256, 1.5},
	} {
		c := newBenchTrio(t)
		got := testing.AllocsPerRun(100, func() {
			for range test.together {
				if err := test.call(c.groups[test.member]); err != nil {
					t.Fatal(err)
				}
			}
			c.settle()
		}) / float64(test.together)
		if s := c.groups[test.member].Status(); s.Pending+s.Reads > 0 {
			t.Errorf("%s: %d proposals and %d reads have not completed", test.name, s.Pending, s.Reads)
		}
		if got > test.limit {
			t.Errorf("%s: %.2f allocations for each, the limit is %v", test.name, got, test.limit)
		}
	}
}
