package raftnode

import (
	"context"
	"net"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/kv"
)

// LevelTimeout is how long a member may take to report its level.
const LevelTimeout = 3 * time.Second

func HasPublished(m kv.MemberAttributes) bool { return m.Name != "" || len(m.ClientURLs) > 0 }

func IsPublished(members []kv.MemberAttributes, id balsa.NodeID) bool {
	return slices.ContainsFunc(members, func(a kv.MemberAttributes) bool {
		return a.ID == uint64(id) && HasPublished(a)
	})
}

// LevelReporter gives the node the feature levels, so that it promotes no learner that cannot read the log.
type LevelReporter struct{ Store *kv.Store }

var _ capability.Leveled = LevelReporter{}

// FeatureLevels returns the highest level that this member supports, and the one that the store has recorded.
func (r LevelReporter) FeatureLevels() (known, inUse uint32) {
	return kv.LevelMax, uint32(r.Store.Level())
}

// LevelOf queries a member for the highest feature level that it supports.
func LevelOf(ctx context.Context, n Dialer, id balsa.NodeID) (int, error) {
	var level wrapperspb.UInt32Value
	err := CallLevels(ctx, n, id, "Understood", &emptypb.Empty{}, &level)
	return int(level.Value), err
}

// CallLevels calls a method of a member's LevelsService on a new connection. The shared one may be backing off after a
// failure, and would then report on a process that has since been replaced.
func CallLevels(ctx context.Context, n Dialer, id balsa.NodeID, method string, request, response any) error {
	c, err := newPeerConn(n, id, serviceConn)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Invoke(ctx, "/balsa.Levels/"+method, request, response); err != nil {
		return c.Explain(err)
	}
	return nil
}

// Dialer is the part of a Node that connects to other members.
type Dialer interface {
	Dial(ctx context.Context, to balsa.NodeID) (net.Conn, error)
}
