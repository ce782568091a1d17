package balsa

import (
	"context"
	"net"

	"github.com/balsa-raft/balsa/internal/network/transport"
)

// ErrStreamsUnsupported is wrapped by the error of Node.Dial if the other member is too old for peer streams. Upgrade
// that member.
var ErrStreamsUnsupported = transport.ErrNoConversation

// Dial opens a peer stream: a connection to another member for the application's own protocol, such as gRPC. The other
// side accepts it from its Listener. It uses the peer port and is authenticated like Balsa's own connections, so
// members need no further address.
//
// ctx bounds only the dial. The stream ends when either side closes it or its Node, when the other process has
// restarted, or when either member has failed or was removed. Balsa does not end it if the other host disappears
// silently: use deadlines or keepalives for that.
//
// On a Host, the connection goes to the Listener of the same group. If the other host has never called Listener for
// that group, any of its listeners accepts it. The connection belongs to the hosts, and outlives the Nodes of the
// group.
func (n *Node[C, R]) Dial(ctx context.Context, to NodeID) (net.Conn, error) {
	if err := n.Err(); err != nil {
		return nil, err
	}
	conn, err := n.runtime.Transport.DialGroup(ctx, to, n.route())
	if err != nil && n.Err() != nil {
		return nil, n.Err()
	}
	return conn, err
}

// Listener returns the listener for peer streams that other members open with Dial. Each call returns the same listener
// until it is closed. If the application never calls it, Dial to this member fails. Accept fails with an error that
// wraps net.ErrClosed once the listener or the node is closed.
//
// Each peer can have 64 streams open to this member, and a listener's backlog is 64 streams from all peers together.
// Beyond these limits Dial fails.
//
// Each group of a Host has its own listener, and closing it does not affect the others.
func (n *Node[C, R]) Listener() net.Listener {
	if n.owner == nil {
		return n.runtime.Transport.Listener()
	}
	return n.runtime.Transport.GroupListener(n.listening, n.number)
}

// route returns the group whose listener Dial connects to. A process started with Open has only one listener.
func (n *Node[C, R]) route() GroupID {
	if n.owner == nil {
		return 0
	}
	return n.number
}
