package host

import "testing"

// TestCompactSoon: a snapshot is taken long before one is due, and the log before it is compacted. A second request
// writes none, because a snapshot of this state exists.
func TestCompactSoon(t *testing.T) {
	c := newCluster(t, 1)
	c.compaction = CompactionOptions{LogBytes: 1 << 30, TailBytes: 200}
	c.startAll()
	m := c.elect(1)
	m.group.CompactSoon() // there is little to write yet
	c.fill(m, 0, 50)
	if m.first() != 1 {
		t.Fatalf("the log was compacted before anybody asked: it starts at %d", m.first())
	}
	for range 2 {
		m.group.CompactSoon()
		c.pass(20)
		if m.first() < 30 {
			t.Errorf("the log still starts at %d", m.first())
		}
		expect(t, "snapshots", countSnapshots(t, m), 1)
	}
	m.cutPower()
	m.start()
	c.elect(1)
	expect(t, "commands after a restart", len(m.machine.commands), 50)
}
