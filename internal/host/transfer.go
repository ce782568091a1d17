package host

import "github.com/balsa-raft/balsa/raft"

// Transfer is a leadership transfer (thesis §3.10). Use it once.
type Transfer struct {
	future
	to raft.NodeID

	// Owned by the shard.
	term  raft.Term // the term in which it started
	ticks int       // ticks since the start
}

// Transfer transfers leadership from this member to another. If to is zero, the leader chooses the target, and tries
// another if that fails. Done is closed within two election timeouts.
func (g *Group) Transfer(to raft.NodeID) *Transfer {
	t := &Transfer{future: newFuture(), to: to}
	g.wait(t)
	return t
}

// Done is closed when another member leads, when it is certain that this member remains the leader, or when no leader
// has been known for too long.
func (t *Transfer) Done() <-chan struct{} { return t.done }

// Err returns, after Done, nil if leadership was transferred, and otherwise the reason.
func (t *Transfer) Err() error { return t.err }
