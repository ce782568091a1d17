package reads

import (
	"context"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// laggingNode applies entries only when a read waits for them. Every second entry adds a revision.
type laggingNode struct {
	part.Node
	part.Store
	applied    balsa.Index
	duringRead func() // called by a linearizable read
}

func (n *laggingNode) Revision() (current, compacted int64) { return int64(n.applied / 2), -1 }

func (n *laggingNode) Read(_ context.Context, level balsa.ReadConsistency) (balsa.Index, error) {
	if level == balsa.Linearizable {
		n.duringRead()
	}
	for i := n.applied; i < 20; i++ {
		if level == balsa.MinIndex(i) {
			n.applied = i
		}
	}
	return n.applied, nil
}

// TestResponseRelayedDuringARead: the read index may be older than that response, so only the next read covers it.
func TestResponseRelayedDuringARead(t *testing.T) {
	n := &laggingNode{}
	b := New(nodetest.Given{Node: n, Store: n}.Base(), nil, nil, false)
	n.duringRead = func() { b.NoteRelayed(Position{}) }
	for _, want := range []bool{true, false} {
		if err := b.ReadLatest(t.Context()); err != nil || b.IsBehindClients() != want {
			t.Fatalf("want behind: %v; the read returns %v", want, err)
		}
		n.duringRead = func() {}
	}
}

func TestReadWaitsForARelayedPosition(t *testing.T) {
	for p, want := range map[Position]balsa.Index{{Index: 7}: 7, {Revision: 4}: 8, {Index: 9, Revision: 2}: 9} {
		n := &laggingNode{applied: 5}
		b := New(nodetest.Given{Node: n, Store: n}.Base(), nil, nil, false)
		b.NoteRelayed(p)
		b.NoteRelayed(Position{Index: 1, Revision: 1}) // a late response
		wasBehind := b.IsBehindClients()
		err := b.awaitRelayed(t.Context())
		if !wasBehind || b.IsBehindClients() {
			t.Errorf("%+v: behind before the read: %v; after it: %v", p, wasBehind, b.IsBehindClients())
		}
		if err != nil || n.applied != want {
			t.Errorf("%+v: read at %d (%v), want %d", p, n.applied, err, want)
		}
	}
}
