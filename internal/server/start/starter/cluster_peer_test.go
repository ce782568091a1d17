package starter

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// scriptedPort serves gRPC, and records the calls.
type scriptedPort struct {
	pb.UnimplementedClusterServer
	pb.UnimplementedMaintenanceServer
	cluster            uint64
	peerAddress        string
	listErr, updateErr error

	mu    sync.Mutex
	calls []string
}

func (p *scriptedPort) record(call string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls = append(p.calls, call)
}

func (p *scriptedPort) recorded() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.calls)
}

func (p *scriptedPort) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	p.record("list")
	return &pb.MemberListResponse{Header: &pb.ResponseHeader{ClusterId: p.cluster}}, p.listErr
}

func (p *scriptedPort) MemberUpdate(ctx context.Context, r *pb.MemberUpdateRequest) (*pb.MemberUpdateResponse, error) {
	p.record(fmt.Sprint("update ", r.ID, metadata.ValueFromIncomingContext(ctx, peerkey.Metadata)))
	return &pb.MemberUpdateResponse{}, p.updateErr
}

func (p *scriptedPort) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	p.record("status")
	if p.peerAddress != "" {
		grpc.SetHeader(ctx, metadata.Pairs(etcdapi.MetadataPeerAddress, p.peerAddress))
	}
	return nil, rpctypes.ErrGRPCUserEmpty
}

// joinerListener responds to the hello of each connection with a verdict. The stream follows even after a rejection.
type joinerListener struct {
	net.Listener
	verdict wire.Verdict
}

func (l joinerListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		if h, _ := wire.ReadHello(conn); peerquery.IsJoiner(h) {
			conn.Write(wire.AppendHelloReply(nil, wire.HelloReply{Verdict: l.verdict}))
		}
	}
	return conn, err
}

func (a asking) listenAtB(port string) net.Listener {
	l, err := a.network.Host("b").Listen(a.Context(), "tcp", "b:"+port)
	a.must(err)
	return l
}

func (a asking) servePort(p *scriptedPort, l net.Listener) {
	s := grpc.NewServer()
	pb.RegisterClusterServer(s, p)
	pb.RegisterMaintenanceServer(s, p)
	go s.Serve(l)
	a.Cleanup(s.Stop)
}

// TestAuthorizeKey: only a rejected login ends the retries. The peer port is no substitute for the login.
func TestAuthorizeKey(t *testing.T) {
	listed, updated := []string{"list"}, []string{"list", "update 5 [new]"}
	for name, test := range map[string]struct {
		listErr, updateErr error
		calls              []string
		isRejected         bool
	}{
		"root":               {nil, nil, updated, false},
		"no login":           {rpctypes.ErrGRPCUserEmpty, nil, listed, true},
		"a wrong password":   {rpctypes.ErrGRPCAuthFailed, nil, listed, true},
		"an unknown user":    {rpctypes.ErrGRPCUserNotFound, nil, listed, true},
		"another user":       {nil, rpctypes.ErrGRPCPermissionDenied, updated, true},
		"no leader":          {rpctypes.ErrGRPCNoLeader, nil, listed, false},
		"the update is lost": {nil, rpctypes.ErrGRPCTimeout, updated, false},
	} {
		whileAsking(t, name, nil, func(a asking) {
			port := &scriptedPort{peerAddress: "b:2380", listErr: test.listErr, updateErr: test.updateErr}
			a.servePort(port, a.listenAtB("2379"))
			a.s.JoinEndpoints, a.s.PeerTLS = []string{"http://b:2379"}, &node.TLS{}
			err := a.s.authorizeKey(a.Context(), 5, &peerkey.Secret{Key: "new"}, nil)
			advice := missingIn(err).SupplyMissing(condition.Member{}).String()
			if (err == nil) != (name == "root") || errors.Is(err, condition.ErrNoLogin) != test.isRejected ||
				strings.Contains(advice, "BALSA_PASSWORD") != test.isRejected {
				a.Errorf("got %v", err)
			}
			if calls := port.recorded(); !slices.Equal(calls, test.calls) {
				a.Errorf("the calls are %q, want %q", calls, test.calls)
			}
		})
	}
}

// TestWhenACallGoesToThePeerPort: any other failure of the client port may have taken effect.
func TestWhenACallGoesToThePeerPort(t *testing.T) {
	const client, peer, rejected, retried = "by the client port", "by the peer port", "rejected", "retried"
	noLogin := rpctypes.ErrGRPCUserEmpty
	for name, test := range map[string]struct {
		clientErr   error
		isCertified bool
		address     string
		verdict     wire.Verdict
		want        string
	}{
		"no login is needed":     {nil, true, "b:2380", wire.QueryResult, client},
		"a login is needed":      {noLogin, true, "b:2380", wire.QueryResult, peer},
		"another failure":        {rpctypes.ErrGRPCTimeout, true, "b:2380", wire.QueryResult, retried},
		"the peer port fails":    {noLogin, true, "b:2382", wire.QueryResult, retried},
		"no certificate":         {noLogin, false, "b:2380", wire.QueryResult, rejected},
		"no peer address":        {noLogin, true, "", wire.QueryResult, rejected},
		"the peer port is down":  {noLogin, true, "b:2381", wire.QueryResult, retried},
		"the peer port declines": {noLogin, true, "b:2380", wire.WrongCluster, retried},
	} {
		whileAsking(t, name, nil, func(a asking) {
			a.servePort(&scriptedPort{cluster: 1, peerAddress: test.address, listErr: test.clientErr},
				a.listenAtB("2379"))
			a.servePort(&scriptedPort{cluster: 2}, joinerListener{a.listenAtB("2380"), test.verdict})
			a.servePort(&scriptedPort{listErr: rpctypes.ErrGRPCTimeout},
				joinerListener{a.listenAtB("2382"), wire.QueryResult})
			c := a.s.toJoin(time.Minute)
			if test.isCertified {
				c.certified = &transport.Config{Network: a.network.Host("a")}
			}
			l := c.membersAt(a.Context(), "http://b:2379")
			got := map[uint64]string{1: client, 2: peer}[l.Cluster]
			if needsRoot(l.err) {
				got = rejected
			} else if isTransient(l.err) {
				got = retried
			}
			if got != test.want {
				a.Errorf("got %q (%v), want %q", got, l.err, test.want)
			}
		})
	}
}
