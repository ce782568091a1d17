package balsa

import (
	"context"

	"github.com/balsa-raft/balsa/internal/host"
)

// ErrNotLeader is the cause with which a context of Node.WaitLeadership ends, and is wrapped by the errors of its
// proposals from then on.
var ErrNotLeader = host.ErrNotLeader

// WaitLeadership is for work that only the leader may do. It waits until this member is the leader, and has applied all
// entries of earlier terms. It returns that term, and a child of ctx that ends when the member steps down or stops.
//
//	for {
//		leading, _, err := node.WaitLeadership(ctx)
//		if err != nil {
//			return err // ctx has ended, or the node has stopped
//		}
//		schedule(leading) // returns when leading ends
//	}
//
// A command that is proposed to this Node with that context, or one derived from it, takes effect in that term or not
// at all. It is never forwarded to the next leader. That also holds for sessions, pipelines and context.WithoutCancel.
//
// A leader that is paused or partitioned learns late that it was replaced, so two members can briefly have such a
// context. To protect another system, pass it the term as a fencing token.
func (n *Node[C, R]) WaitLeadership(ctx context.Context) (leading context.Context, term Term, err error) {
	return n.internal().WaitLeadership(ctx)
}

// TransferLeadership transfers leadership to the member to, which must be a live voter with an almost complete log. Its
// state machine must not have lost its state, or be restoring a snapshot. If to is zero, this member picks a voter, and
// tries another if the first does not take over. Call it on the leader.
//
// TransferLeadership returns nil once another member is the leader. If the transfer is impossible, or does not complete
// within two election timeouts, it returns an error, and this member remains the leader. Proposals wait during a
// transfer.
func (n *Node[C, R]) TransferLeadership(ctx context.Context, to NodeID) error {
	return n.internal().TransferLeadership(ctx, to)
}
