package balsa

import (
	"context"
	"net"

	"github.com/balsa-raft/balsa/transport"
)

// ErrNoConversation is wrapped by the error of Node.Dial if the other member runs Balsa 0.1.0,
// which does not know conversations. Upgrade that member first.
var ErrNoConversation = transport.ErrNoConversation

// Dial opens a conversation with another member: a connection on which the two programs speak a protocol of their
// own, such as gRPC. The other program accepts it from its Listener. The connection goes to the port for peers and
// is admitted like Balsa's own connections, so members need no further address.
//
// ctx bounds only the opening. The conversation ends when one side closes it or its Node, when the other member's
// process has restarted, and when the other member is removed from the cluster. If the other machine vanishes
// without a word, Balsa does not end the conversation: the program's protocol must notice that, or use deadlines.
func (n *Node[C, R]) Dial(ctx context.Context, to NodeID) (net.Conn, error) {
	if err := n.Err(); err != nil {
		return nil, err
	}
	conn, err := n.transport.Dial(ctx, to)
	if err != nil && n.Err() != nil {
		return nil, n.Err()
	}
	return conn, err
}

// Listener returns the listener for conversations that other members open with Dial. Each call returns the same
// listener until that is closed. If a program never calls it, members that dial are told that this program takes
// no conversations. Accept fails, with an error that wraps net.ErrClosed, once the listener or the node is closed.
//
// Another member can have 64 open conversations that it has begun with this one. From all members together, 64 can
// wait to be accepted. Beyond these limits Dial fails.
func (n *Node[C, R]) Listener() net.Listener { return n.transport.Listener() }
