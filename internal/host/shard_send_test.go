package host

import (
	"fmt"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// flushes is a Transport that records its calls of Flush.
type flushes struct {
	Transport
	seen       []string
	backlogged bool
}

func (f *flushes) IsBacklogged(raft.NodeID) bool { return f.backlogged }
func (f *flushes) Flush(to raft.NodeID, mayWait bool) {
	f.seen = append(f.seen, fmt.Sprintf("n%d%s", to, map[bool]string{true: " may wait"}[mayWait]))
}

// TestFlush: a step flushes once for each peer. Only a commit that no caller on the peer waits for may be delayed.
func TestFlush(t *testing.T) {
	for _, test := range []struct {
		name string
		do   func(c *cluster)
		want string
	}{
		{"a command of the leader", func(c *cluster) { c.member(1).propose("a") }, "n2, n3, n2 may wait, n3 may wait"},
		{"a command of a follower", func(c *cluster) { c.member(2).propose("a") }, "n2, n3, n2, n3 may wait"},
		{"a command and a read of a follower", func(c *cluster) {
			c.member(2).propose("a")
			c.member(2).work()
			c.deliver(take[raft.ForwardProposals](c, 1)[0])
			c.member(1).work()
			c.member(2).read()
			c.member(2).work()
			c.deliver(take[raft.ReadIndex](c, 1)[0])
		}, "n2, n3, n2, n2, n3 may wait"},
		{"a read of the leader", func(c *cluster) { c.member(1).read() }, "n2, n3"},
		{"a read of a follower", func(c *cluster) { c.member(2).read() }, "n2"},
	} {
		c := newCluster(t, 3).startAll()
		h := c.elect(1).host
		f := &flushes{Transport: h.transport}
		h.transport = f
		test.do(c)
		c.settle()
		expect(t, test.name, strings.Join(f.seen, ", "), test.want)
	}
}
