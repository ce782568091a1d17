package part

import (
	"context"
	"net"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// levelTimeout is how long a member may take to report its level.
const levelTimeout = 3 * time.Second

func HasPublished(m kv.MemberAttributes) bool { return m.Name != "" || len(m.ClientURLs) > 0 }

func IsPublished(members []kv.MemberAttributes, id balsa.NodeID) bool {
	return slices.ContainsFunc(members, func(a kv.MemberAttributes) bool {
		return a.ID == uint64(id) && HasPublished(a)
	})
}

// LevelOf queries a member for the highest feature level that it supports. It uses a new connection. The shared one may
// be backing off after a failure, and would then report on a process that has since been replaced.
func LevelOf(ctx context.Context, n Dialer, id balsa.NodeID) (int, error) {
	e := n.RTT(id)
	ctx, cancel := context.WithTimeout(ctx, e.Timeout(levelTimeout, rtt.Call))
	defer cancel()
	c, err := newPeerConn(n, id, serviceConn, e)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	var level wrapperspb.UInt32Value
	if err := c.Invoke(ctx, "/balsa.Levels/Understood", &emptypb.Empty{}, &level); err != nil {
		return 0, c.Explain(err)
	}
	return int(level.Value), nil
}

// Dialer is the part of a Node that connects to other members.
type Dialer interface {
	Dial(ctx context.Context, to balsa.NodeID) (net.Conn, error)
	RTT(to balsa.NodeID) rtt.Estimate
}
