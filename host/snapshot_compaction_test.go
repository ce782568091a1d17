package host

import "testing"

// TestCompactSoon: a snapshot is taken long before the log has grown enough for one, and the log before it goes.
// Asked again, the member writes none: it has one of this state.
func TestCompactSoon(t *testing.T) {
	c := newCluster(t, 1)
	c.compaction = CompactionOptions{LogBytes: 1 << 30, TailBytes: 200}
	c.startAll()
	m := c.elect(1)
	m.group.CompactSoon() // there is little to write yet
	c.fill(m, 0, 50)
	if m.first() != 1 {
		t.Fatalf("the log was compacted before anybody asked: it begins at %d", m.first())
	}
	for range 2 {
		m.group.CompactSoon()
		c.pass(20)
		if m.first() < 30 {
			t.Errorf("the log still begins at %d", m.first())
		}
		expect(t, "snapshots", countSnapshots(t, m), 1)
	}
	m.cut()
	m.start()
	c.elect(1)
	expect(t, "commands after a restart", len(m.machine.commands), 50)
}
