package host

import (
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// TestCompressedCatchUp: a member without the setting gets a compressed snapshot, unless it rejects that format.
func TestCompressedCatchUp(t *testing.T) {
	for _, prepare := range []func(*testing.T, int) *cluster{newCluster, newSoleCluster} {
		for _, rejects := range []bool{false, true} {
			c := prepare(t, 3)
			c.compaction = CompactionOptions{LogBytes: 600, TailBytes: 200, Compress: true}
			leader, away := c.startAll().elect(1), c.member(3)
			away.kill()
			c.fill(leader, 0, 200)
			c.compaction.Compress = false
			away.start()
			if rejects {
				leader.host.transport = rejectCompressed{testTransport{leader}}
			}
			for i := 0; i < 3000 && len(away.machine.commands) < 200; i++ {
				c.pass(1)
			}
			c.pass(2)
			expect(t, "same state", slices.Equal(away.machine.commands, leader.machine.commands), true)
			received, _, _ := away.host.snapshots.Latest(testGroup)
			expect(t, "compressed", received.Compressed, !rejects)
			expect(t, "the fallback outlasts the transfer", leader.group.sending.NeedsUncompressed(), false)
		}
	}
}

// rejectCompressed makes the header of each compressed snapshot unreadable for its receiver.
type rejectCompressed struct{ testTransport }

func (r rejectCompressed) Send(to raft.NodeID, p wire.Packet) {
	if m, ok := p.Message.(raft.InstallSnapshot); ok && m.Offset == 0 && m.Data[8] == 3 {
		m.Data[8]++
	}
	r.testTransport.Send(to, p)
}
