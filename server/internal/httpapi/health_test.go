package httpapi

import (
	"context"
	"testing"

	"github.com/balsa-raft/balsa"
)

// cutOff is a node that is cut off from the majority: it can read only what it has applied.
type cutOff struct{ *lagging }

func (n cutOff) Read(ctx context.Context, level balsa.Level) (balsa.Index, error) {
	if level == balsa.Linearizable {
		return 0, balsa.ErrNoLeader
	}
	return n.lagging.Read(ctx, level)
}

// TestNotReadyWithoutAMajority: a member that is cut off says that it is not ready, so it is sent no clients.
func TestNotReadyWithoutAMajority(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	s := &endpoints{Member: l.member()}
	if err := s.checkRead(t.Context()); err != nil {
		t.Errorf("with a majority: %v", err)
	}
	s.Node = cutOff{l}
	if err := s.checkRead(t.Context()); err == nil {
		t.Error("a member that is cut off says that it is ready")
	}
}
