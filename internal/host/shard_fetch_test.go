package host

import (
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

func TestFetchIsServedOnceWhileInTransit(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	link := &flushes{Transport: m.host.transport, backlogged: true}
	m.host.transport = link
	responses := func(after raft.Index) int {
		m.receive(2, raft.InstallSnapshotReply{Term: m.term(), LastIncludedIndex: fetchIndex + after, Offset: 7})
		m.work()
		return len(take[raft.Repair](c, 2))
	}
	expect(t, "to the first request", responses(1), 1)
	expect(t, "to its repetition", responses(1), 0)
	expect(t, "to another request", responses(2), 1)
	link.backlogged = false
	expect(t, "to a repetition after a loss", responses(2), 1)
}
