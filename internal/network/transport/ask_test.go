package transport

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// A server that knows only addresses learns the cluster ID and the member ID. Its query counts neither as a rejection
// nor as a peer connection.
func TestAsk(t *testing.T) {
	t.Parallel()
	m := start1(t, 2, func(c *Config) {
		c.Serve = func(address string) (wire.HelloReply, bool) {
			a := wire.HelloReply{Verdict: wire.QueryResult, ClusterID: cluster, At: 77}
			if address == "n9:1" {
				a.Member, a.Incarnation = 9, 5
			}
			return a, true
		}
	})
	for about, want := range map[string]wire.HelloReply{"n9:1": {Member: 9, Incarnation: 5}, "n8:1": {}, "": {}} {
		want.Verdict, want.ClusterID, want.At = wire.QueryResult, cluster, 77
		a, err := Ask(t.Context(), m.Addr(), about)
		if err != nil || a != want {
			t.Errorf("about %q: %+v, %v", about, a, err)
		}
	}
	if s := m.Stats(); s.Rejected != 0 || len(s.Peers) != 0 || m.logs.count("rejected") != 0 {
		t.Errorf("%+v\n%s", s, m.logs)
	}
	blank := start1(t, 3, nil)
	a, err := Ask(t.Context(), blank.Addr(), "n9:1")
	if err != nil || a != (wire.HelloReply{Verdict: wire.QueryResult, ClusterID: cluster}) {
		t.Errorf("without Serve: %+v, %v", a, err)
	}
}

func TestAskInVain(t *testing.T) {
	onMemnet(t, func(t *testing.T, h *memnet.Host) {
		silent, err := h.Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		other := fakePeerOn(t, h)
		go func() {
			f, _ := other.acceptHello()
			reply := wire.HelloReply{Verdict: wire.WrongCluster, Reason: "of an earlier version"}
			f.Write(wire.AppendHelloReply(nil, reply))
		}()
		for _, c := range []struct {
			peer, about, want string
			timeout           time.Duration
		}{
			{"127.0.0.1:1", "n9:1", "ask 127.0.0.1:1: connect: connection refused", waitTimeout},
			{silent.Addr().String(), "n9:1", "timed out waiting for a response", time.Second}, // once it is connected
			{other.address(), "n9:1", "the peer rejected the query: wrong cluster: of an earlier version", waitTimeout},
			{silent.Addr().String(), "n9 :1", "not visible ASCII", waitTimeout},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			_, err := Config{Network: h}.Ask(ctx, c.peer, c.about)
			cancel()
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: %v, want %q", c.peer, err, c.want)
			}
		}
	})
}

// describes returns the Config.Serve of a member that responds only to Describe.
func describes(id raft.NodeID) func(string) (wire.HelloReply, bool) {
	return func(form string) (wire.HelloReply, bool) {
		d := lineage.Description{Phase: lineage.PhaseRunning, Cluster: cluster, Member: id}
		return peerquery.ServeWaiting(d, form)
	}
}
