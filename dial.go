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
//
// On a Host, the connection goes to the Listener of the same group. If the other host has never called Listener for
// that group, or either host runs 0.2.0, any of its listeners accepts it. The connection belongs to the hosts, and
// outlives the Nodes of the group.
func (n *Node[C, R]) Dial(ctx context.Context, to NodeID) (net.Conn, error) {
	if err := n.Err(); err != nil {
		return nil, err
	}
	conn, err := n.transport.DialGroup(ctx, to, n.route())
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
// wait for one listener. Beyond these limits Dial fails.
//
// Each group of a Host has its own listener, and closing it does not affect the others.
func (n *Node[C, R]) Listener() net.Listener {
	if n.in == nil {
		return n.transport.Listener()
	}
	return n.transport.GroupListener(n.listening, n.number)
}

// route returns the group whose listener Dial asks for. A process that Open has started has only one listener.
func (n *Node[C, R]) route() GroupID {
	if n.in == nil {
		return 0
	}
	return n.number
}
