package node

import (
	"context"

	"github.com/balsa-raft/balsa/internal/host"
)

func (n *Node[C, R]) Read(ctx context.Context, level host.Level) (Index, error) {
	return n.group.DoRead(ctx, level)
}

func (n *Node[C, R]) CheckCaughtUp() error { return n.group.Behind() }
