package host

import (
	"slices"
	"testing"
)

// TestCompressedCatchUp: a member without the setting gets a compressed snapshot.
func TestCompressedCatchUp(t *testing.T) {
	for _, prepare := range []func(*testing.T, int) *cluster{newCluster, newSoleCluster} {
		c := prepare(t, 3)
		c.compaction = CompactionOptions{LogBytes: 600, TailBytes: 200, Compress: true}
		leader, away := c.startAll().elect(1), c.member(3)
		away.kill()
		c.fill(leader, 0, 200)
		c.compaction.Compress = false
		away.start()
		for i := 0; i < 3000 && len(away.machine.commands) < 200; i++ {
			c.pass(1)
		}
		c.pass(2)
		expect(t, "same state", slices.Equal(away.machine.commands, leader.machine.commands), true)
		received, _, _ := away.host.snapshots.Latest(testGroup)
		expect(t, "compressed", received.Compressed, true)
	}
}
