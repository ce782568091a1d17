package host

import "testing"

// TestRestartReplaysCommitted: a leader without a quorum restarts, and applies only the entries that were committed.
func TestRestartReplaysCommitted(t *testing.T) {
	c := newCluster(t, 3).startAll()
	n1 := c.elect(1)
	n1.propose("committed")
	c.pass(5)
	committed := n1.group.AppliedIndex()
	c.member(2).close()
	c.member(3).close()
	n1.propose("uncommitted")
	c.pass(2)
	n1.close()
	n1.start()
	c.pass(2)
	if s := n1.group.Status(); s.LastIndex != committed+1 || n1.group.AppliedIndex() != committed {
		t.Errorf("it has applied entry %d, want %d: %v", n1.group.AppliedIndex(), committed, s.Status)
	}
}
