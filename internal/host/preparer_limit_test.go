package host

import (
	"strings"
	"testing"
)

// TestLogOfManyGroups: no single group has enough log for a snapshot, but all together exceed the shared bound. Idle
// groups are compacted too.
func TestLogOfManyGroups(t *testing.T) {
	const groups, commands, bytes, most = 60, 4, 20 << 10, 2 << 20
	c := newMultiCluster(t, groups)
	for _, h := range c.hosts {
		o := &h.host.config.Compaction
		o.SharedTimes, o.LogBytes = 1, most
	}
	c.pass(1, never)
	for i := range groups {
		for range commands {
			p := newProposal(strings.Repeat("x", bytes))
			if err := c.hosts[i%3].groups[i].Propose(p); err != nil {
				t.Fatal(err)
			}
			c.settle()
			if !closed(p.Done()) {
				t.Fatalf("group %d has not applied a command", i)
			}
		}
	}
	for _, h := range c.hosts {
		if live := h.host.log.Live(); live > most+most/recheckDivisor {
			t.Errorf("of %d bytes, n%d has %d in its log", groups*commands*bytes, h.id, live)
		}
	}
}
