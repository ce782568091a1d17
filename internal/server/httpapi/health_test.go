package httpapi

import (
	"context"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/node"
)

// partitioned is a node that is partitioned from the quorum: it can read only what it has applied.
type partitioned struct{ *lagging }

func (n partitioned) Read(ctx context.Context, level balsa.ReadConsistency) (balsa.Index, error) {
	if level == balsa.Linearizable {
		return 0, balsa.ErrNoLeader
	}
	return n.lagging.Read(ctx, level)
}

// TestNotReadyWithoutAMajority: a partitioned member reports that it is not ready, so it is sent no clients.
func TestNotReadyWithoutAMajority(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	l.Before, l.Now = nodetest.Three(node.Member{ID: 3})
	s := newEndpoints(l.member(), nil)
	if err := s.checkRead(t.Context()); err != nil {
		t.Errorf("with a majority: %v", err)
	}
	s.node = partitioned{l}
	if err := s.checkRead(t.Context()); err == nil {
		t.Error("a partitioned member reports that it is ready")
	}
}
