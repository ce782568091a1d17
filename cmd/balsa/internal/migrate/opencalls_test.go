package migrate

import (
	"path"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// probeMember probes a member that fails some methods with an error, and serves the others. The client has a login,
// and another endpoint.
func probeMember(t *testing.T, failing string, failure error) (open []string, err error) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		l, listenErr := network.Host("b").Listen(t.Context(), "tcp", "b:1")
		if listenErr != nil {
			t.Fatal(listenErr)
		}
		s := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			method, _ := grpc.MethodFromServerStream(stream)
			tokens := metadata.ValueFromIncomingContext(stream.Context(), rpctypes.TokenFieldNameGRPC)
			if strings.HasSuffix(method, "Authenticate") || len(tokens) != 1 {
				t.Errorf("%s is called with the tokens %q, want an invalid one", method, tokens)
			}
			if stream.RecvMsg(&pb.StatusRequest{}); strings.Contains(failing, path.Base(method)) {
				return failure
			}
			return stream.SendMsg(&pb.StatusResponse{})
		}))
		go s.Serve(l)
		defer s.Stop()
		c, app := &client.Client{}, cli.New("test")
		app.Env.Network = network.Host("a")
		cmd := &cobra.Command{RunE: func(*cobra.Command, []string) error {
			open, err = probeOpenCalls(t.Context(), c, c.Endpoints[1])
			return nil
		}}
		client.AddFlags(app, cmd, c)
		cmd.SetArgs([]string{"--endpoints=http://c:1,http://b:1", "--user=root:secret"})
		if err := cmd.Execute(); err != nil {
			t.Fatal(err)
		}
	})
	return open, err
}

// TestOnlyARejectedTokenClosesACall: after any other error, the check would miss a call that clients depend on.
func TestOnlyARejectedTokenClosesACall(t *testing.T) {
	const all, leases = "MemberList Status LeaseTimeToLive LeaseKeepAlive", "AlarmList Compact LeaseGrant LeaseLeases"
	for _, test := range []struct {
		failing string
		failure error
		want    string
	}{
		{"", nil, all + " " + leases},
		{all, rpctypes.ErrGRPCInvalidAuthToken, ""},
		{all, status.Error(codes.Unknown, "auth: invalid auth token"), ""},
		{"MemberList LeaseKeepAlive", rpctypes.ErrGRPCInvalidAuthToken, "Status LeaseTimeToLive"},
		{"Status LeaseTimeToLive", rpctypes.ErrGRPCInvalidAuthToken, "MemberList LeaseKeepAlive " + leases},
		{"MemberList", rpctypes.ErrGRPCNoLeader, "fails"},
		{"LeaseKeepAlive", status.Error(codes.Internal, "failed"), "fails"},
	} {
		open, err := probeMember(t, test.failing, test.failure)
		got := strings.Join(open, " ")
		if err != nil {
			got = "fails"
		}
		if got != test.want {
			t.Errorf("%s with %v: got %q, %v", test.failing, test.failure, open, err)
		}
	}
}
