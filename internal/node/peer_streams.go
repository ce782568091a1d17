package node

import (
	"context"
	"net"

	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/network/transport"
)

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

func (n *Node[C, R]) Listener() *transport.Listener {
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

// RTT returns the measured round trip to a peer, or zero if the peer is down.
func (n *Node[C, R]) RTT(to NodeID) rtt.Estimate { return n.runtime.Transport.RTT(to) }
