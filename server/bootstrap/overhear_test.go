package bootstrap

import (
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/server"
	"github.com/balsa-raft/balsa/wire"
)

func TestOverhearWait(t *testing.T) {
	for _, c := range []struct {
		listen, peerURLs string
		noFsync          bool
		want             time.Duration
	}{
		{"10.0.0.1:2380", "http://10.0.0.1:2380", false, overhearTime},
		{"0.0.0.0:2380", "https://etcd-0.etcd:2380", false, overhearTime},
		{"127.0.0.1:2380", "http://10.0.0.1:2380", false, overhearTime},
		{"0.0.0.0:2380", "http://localhost:2380 http://10.0.0.1:2380", false, overhearTime},
		{"0.0.0.0:2380", "http://localhost.example:2380", false, overhearTime},
		{"0.0.0.0:2380", "http://localhost:2380", false, overhearTimeLocal},
		{"127.0.0.2:2380", "http://127.0.0.2:2380", false, overhearTimeLocal},
		{"[::1]:2380", "http://[::1]:2380", false, overhearTimeLocal},
		{"unix://peer:0", "unix://peer:0", false, overhearTimeLocal},
		{"localhost:0", "http://localhost:2380", false, 0},
		{"localhost:2380", "http://localhost:0", false, 0},
		{"0.0.0.0:2380", "http://0.0.0.0:2380", false, 0},
		{"[::]:2380", "http://[::]:2380", false, 0},
		{"10.0.0.1:2380", "http://10.0.0.1:2380", true, 0},
	} {
		config := Config{
			Server:   server.Config{ListenPeer: c.listen, UnsafeNoFsync: c.noFsync},
			PeerURLs: strings.Fields(c.peerURLs),
		}
		if got := config.overhearWait(); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// A peer that connects during the wait is heard even if its handshake ends after the wait.
func TestOverhearSlowHandshake(t *testing.T) {
	t.Parallel()
	c := testConfig(t, "a")
	s := &starter{Config: c, log: c.Server.Logger}
	s.Server.ID = 1
	hello := wire.AppendHello(nil, wire.Hello{ClusterID: s.Server.Cluster(), From: 2, To: raft.NodeID(s.Server.ID)})
	// On a busy machine this test can miss the wait, so it has several attempts.
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		result := make(chan error, 1)
		go func() { result <- s.overhear(t.Context()) }()
		for len(result) == 0 {
			conn, err := net.Dial("tcp", c.Server.ListenPeer)
			if err != nil {
				time.Sleep(overhearStep)
				continue
			}
			defer conn.Close()
			time.Sleep(5 * overhearTimeLocal)
			conn.Write(hello)
			break
		}
		var known *Error
		if errors.As(<-result, &known) && known.Reason == FolderLost {
			return
		}
	}
	t.Error("the peer was not heard")
}
