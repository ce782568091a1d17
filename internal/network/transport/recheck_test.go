package transport

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/raft"
)

// changingAdmit admits a peer a number of times. The members change, and Recheck runs, before the last call returns.
type changingAdmit struct {
	left      atomic.Int64
	transport atomic.Pointer[Transport]
}

func (a *changingAdmit) admit(raft.NodeID, uint64) error {
	left := a.left.Add(-1)
	if left < 0 {
		return errWiped
	}
	if left == 0 {
		a.transport.Load().Recheck()
	}
	return nil
}

// TestRecheckDuringAdmit: no connection outlives a change that comes just after the last decision of its handshake.
func TestRecheckDuringAdmit(t *testing.T) {
	// In some runs, the handshake in the other direction takes one of the two calls, and the change comes too early.
	for run := range 20 {
		changing := run % 2
		name := []string{"dialer", "acceptor"}[changing]
		inMemory(t, func(t *testing.T, n *memory) {
			var admits [2]changingAdmit
			one := n.start(t, 1, "n1:1", func(c *Config) { c.Admit = admits[0].admit })
			two := n.start(t, 2, "n2:1", func(c *Config) { c.Admit = admits[1].admit })
			admits[0].transport.Store(one.Transport)
			admits[1].transport.Store(two.Transport)
			admits[changing].left.Store(2)
			admits[1-changing].left.Store(1000)
			two.SetPeer(1, "unreachable:1") // Recheck drops a guest even without a connection
			one.SetPeer(2, "n2:1")
			synctest.Wait()
			if left, p := admits[changing].left.Load(), one.peer(t, 2); p.Connected || left > 0 {
				t.Errorf("%s: connected: %v, with %d calls left", name, p.Connected, left)
			}
		})
	}
}
