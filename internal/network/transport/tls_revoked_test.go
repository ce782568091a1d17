package transport

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
)

// TestTLSUntrustedLater: a member closes its connections in both directions when it stops trusting a peer's CA.
func TestTLSUntrustedLater(t *testing.T) {
	t.Parallel()
	kept, dropped := testcerts.NewCA(t), testcerts.NewCA(t)
	one, two := testcerts.New(t, kept), testcerts.New(t, dropped)
	one.Trust(kept, dropped)
	two.Trust(kept, dropped)
	config := func(p testcerts.Papers) *TLS { return &TLS{Accept: p.Accept(), Dial: p.Dial(testcerts.Name)} }
	a, b := secure2(t, config(one), config(two))
	eventually(t, "both are connected", func() bool { return a.peer(t, 2).Connected && b.peer(t, 1).Connected })
	one.Trust(kept)
	eventually(t, "neither is connected", func() bool { return !a.peer(t, 2).Connected && !b.peer(t, 1).Connected })
}
