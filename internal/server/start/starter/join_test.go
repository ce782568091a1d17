package starter

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// TestJoinBehindUnusableEndpoints: the first endpoints must not use up the timeout of every attempt.
func TestJoinBehindUnusableEndpoints(t *testing.T) {
	t.Run("hosts that are down", func(t *testing.T) {
		onTestbed(t, func(p *testbed) {
			p.members["a"].Close()
			p.network.Host("new")
			for _, host := range []string{"x", "y", "z"} {
				p.network.Host(host)
				p.network.BothWays("new", host, memnet.Link{Down: true})
			}
			c := p.joining("new")
			c.Name, c.JoinEndpoints = "new", []string{"x:2379", "y:2379", "z:2379", "b:2379"}
			_, err := p.open(c)
			p.must(err)
		})
	})
	t.Run("a member without a quorum", func(t *testing.T) {
		onTestbed(t, func(p *testbed) {
			p.network.BothWays("a", "b", memnet.Link{Down: true})
			p.network.BothWays("a", "c", memnet.Link{Down: true})
			time.Sleep(10 * time.Second)
			c := p.joining("new")
			c.Name, c.JoinEndpoints = "new", []string{"a:2379", "b:2379"}
			_, err := p.open(c)
			p.must(err)
		})
	})
}

// TestRestartBehindAHostThatIsDown: the check of the directory's cluster must not depend on the first endpoint.
func TestRestartBehindAHostThatIsDown(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		alone := p.config("x", "x")
		alone.InitialCluster = []settings.Member{{Name: "x", PeerURLs: alone.PeerURLs}}
		m, err := p.open(alone)
		p.must(err)
		m.Close()
		p.network.Host("y")
		p.network.BothWays("x", "y", memnet.Link{Down: true})
		alone.InitialCluster, alone.JoinEndpoints = nil, []string{"y:2379", "b:2379"}
		if _, err := p.open(alone); err == nil || !strings.Contains(err.Error(), "but --join names cluster") {
			p.Errorf("got %v", err)
		}
	})
}

// rejecting is a server that fails every query for the member list.
type rejecting struct {
	pb.UnimplementedClusterServer
	err error
}

func (r rejecting) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return nil, r.err
}

// TestJoinBesideALearner: the server must retry while another endpoint may yet serve it.
func TestJoinBesideALearner(t *testing.T) {
	serve := func(rejection error) string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s := grpc.NewServer()
		pb.RegisterClusterServer(s, rejecting{err: rejection})
		go s.Serve(l)
		t.Cleanup(s.Stop)
		return l.Addr().String()
	}
	learner, voter := serve(rpctypes.ErrGRPCNotSupportedForLearner), serve(rpctypes.ErrGRPCNoLeader)
	down := loopback.Address(t)
	for _, endpoints := range [][]string{{learner}, {voter, learner}, {learner, voter}, {down, learner}} {
		_, _, err := cluster{endpoints: endpoints, timeout: time.Minute}.members(t.Context())
		if err == nil || isTransient(err) != (len(endpoints) > 1) {
			t.Errorf("%v: got %v", endpoints, err)
		}
	}
}

func TestJoinWithBadCredentials(t *testing.T) {
	for _, rejection := range []error{rpctypes.ErrGRPCUserEmpty, rpctypes.ErrGRPCAuthFailed} {
		_, err := (&starter{Settings: &settings.Settings{}}).failedCall(rejection)
		if err == nil || !strings.Contains(err.Error(), "BALSA_PASSWORD") {
			t.Errorf("%v: got %v", rejection, err)
		}
	}
}

// TestJoinListsItself: all members may have the same --join. The server's own port, which it has bound, must not hold
// its query until the timeout.
func TestJoinListsItself(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		c := p.joining("new")
		c.Name, c.JoinEndpoints = "new", []string{"new:2379", "a:2379"}
		started := time.Now()
		_, err := p.open(c)
		p.must(err)
		if took := time.Since(started); took >= dialTimeout {
			p.Errorf("joined after %v", took)
		}
	})
}
