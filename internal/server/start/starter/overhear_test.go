package starter

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/raft"
)

func TestOverhearWait(t *testing.T) {
	for _, c := range []struct {
		listen, peerURLs string
		noFsync          bool
		want             time.Duration
	}{
		{"10.0.0.1:2380", "http://10.0.0.1:2380", false, peerWait},
		{"0.0.0.0:2380", "https://etcd-0.etcd:2380", false, peerWait},
		{"127.0.0.1:2380", "http://10.0.0.1:2380", false, peerWait},
		{"0.0.0.0:2380", "http://localhost:2380 http://10.0.0.1:2380", false, peerWait},
		{"0.0.0.0:2380", "http://localhost.example:2380", false, peerWait},
		{"0.0.0.0:2380", "http://localhost:2380", false, peerWaitLocal},
		{"127.0.0.2:2380", "http://127.0.0.2:2380", false, peerWaitLocal},
		{"[::1]:2380", "http://[::1]:2380", false, peerWaitLocal},
		{"unix://peer:0", "unix://peer:0", false, peerWaitLocal},
		{"localhost:0", "http://localhost:2380", false, 0},
		{"localhost:2380", "http://localhost:0", false, 0},
		{"0.0.0.0:2380", "http://0.0.0.0:2380", false, 0},
		{"[::]:2380", "http://[::]:2380", false, 0},
		{"10.0.0.1:2380", "http://10.0.0.1:2380", true, 0},
	} {
		config := starter{Settings: &settings.Settings{
			ListenPeer: c.listen, UnsafeNoFsync: c.noFsync, PeerURLs: strings.Fields(c.peerURLs),
		}}
		if got := config.previousPeerWait(); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// A peer that connects during the wait is detected even if its handshake completes after the wait.
func TestOverhearSlowHandshake(t *testing.T) { synctest.Test(t, testOverhearSlowHandshake) }

func testOverhearSlowHandshake(t *testing.T) {
	c := testConfig(t, "a")
	host := c.Env.Network
	s := &starter{Settings: &c.Settings, Deps: c.Deps, ports: waiting.NewPorts(&c.Settings, c.Deps, nil)}
	s.ID, s.waiter = 1, s.ports.NewWaiter(t.Context())
	hello := wire.AppendHello(nil, wire.Hello{ClusterID: s.Cluster(), From: 2, To: raft.NodeID(s.ID)})
	result := make(chan []survey.Caller, 1)
	go func() {
		s.listenForPeers(t.Context(), survey.Own{})
		result <- s.waiter.Callers()
	}()
	time.Sleep(peerWaitLocal - peerWaitStep)
	conn, err := host.DialContext(t.Context(), "tcp", c.ListenPeer)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	time.Sleep(5 * peerWaitLocal)
	conn.Write(hello)
	if r := <-result; len(r) != 1 || r[0].From != 2 {
		t.Errorf("the peer was not detected: %+v", r)
	}
}
