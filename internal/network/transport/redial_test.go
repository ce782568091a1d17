package transport

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// A local peer is connected within redialInterval of its start, however long it was down. Only dials that end a backoff
// count as failures, and other peers are dialed no more often than that.
func TestRedial(t *testing.T) {
	const down = 10*time.Second + redialInterval/4
	for _, c := range []struct {
		address string
		err     error
		fast    bool
	}{
		{"127.0.0.1:2380", syscall.ECONNREFUSED, true},
		{"localhost:2380", syscall.ECONNREFUSED, true},
		{"[::1]:2380", syscall.ECONNREFUSED, true},
		{"unix://peer.sock", syscall.ENOENT, true},
		{"127.0.0.1:2380", syscall.EMFILE, false},
		{"192.0.2.1:2380", syscall.ECONNREFUSED, false},
	} {
		inMemory(t, func(t *testing.T, n *memory) {
			var dials atomic.Int64
			dial := func(ctx context.Context, address string) (net.Conn, error) {
				dials.Add(1)
				conn, err := n.dial(ctx, address)
				if err != nil {
					return nil, c.err
				}
				return conn, nil
			}
			set := func(config *Config) { config.Listen, config.Peers = "n1", map[raft.NodeID]string{2: c.address} }
			m, err := tryStart(t, 1, set, network{listen: n.listen, dial: dial})
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(down)
			p := (*m.peers.Load())[2]
			p.mu.Lock()
			failures := int64(p.lanes[wire.Main].breaks)
			p.mu.Unlock()
			if failures > 16 || !c.fast && dials.Load() != failures {
				t.Errorf("%+v: %d dials and %d failures in %v", c, dials.Load(), failures, down)
			}
			before := dials.Load()
			n.start1(t, 2, c.address, map[raft.NodeID]string{1: "nowhere"})
			time.Sleep(redialInterval)
			synctest.Wait()
			if connected := p.connectedAt() != ""; connected != c.fast || dials.Load() > before+1 {
				t.Errorf("%+v: connected is %v after %d dials", c, connected, dials.Load()-before)
			}
		})
	}
}
