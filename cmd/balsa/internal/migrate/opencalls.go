package migrate

import (
	"context"
	"io"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// openCalls are the values of --auth-open-calls that some member serves without a token, although authentication is on.
type openCalls struct {
	served   []string
	untested []string // a member has neither served nor rejected these
	reason   string   // why it has not
}

func (o openCalls) all() []string { return union(o.served, o.untested) }

// evidence says how certain it is that the calls are open.
func (o openCalls) evidence() string {
	if len(o.all()) == len(o.served) {
		return "etcd serves some calls without a token"
	}
	return "etcd may serve some calls without a token over HTTP, which the check could not test (" + o.reason + ")"
}

// probes are requests that change nothing, each with the values of --auth-open-calls that its success shows to be open.
var probes = []struct {
	calls []string
	send  func(context.Context, *grpc.ClientConn) error
}{
	{[]string{"MemberList"}, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{})
		return err
	}},
	{[]string{"Status"}, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		return err
	}},
	{[]string{"LeaseTimeToLive"}, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewLeaseClient(conn).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{})
		return err
	}},
	// etcd closed these in one release. Their own probes would append to its log, or list every lease.
	{[]string{"LeaseKeepAlive", "AlarmList", "Compact", "LeaseGrant", "LeaseLeases"}, renewNoLease},
}

// renewNoLease renews the ID zero, which no lease has.
func renewNoLease(ctx context.Context, conn *grpc.ClientConn) error {
	stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	if err := stream.Send(&pb.LeaseKeepAliveRequest{}); err != nil && err != io.EOF {
		return err
	}
	_, err = stream.Recv()
	return err
}

// probeOpenCalls returns the calls that a member serves without a login, although authentication is on.
func probeOpenCalls(ctx context.Context, c *client.Client, endpoint string) (open []string, _ error) {
	anonymous := *c
	anonymous.Endpoints, anonymous.Login = []string{endpoint}, nil
	// Without any token, etcd would take the user from a client certificate.
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, "balsa-migrate-check")
	err := anonymous.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
		for _, probe := range probes {
			err := probe.send(ctx, conn)
			if err == nil {
				open = append(open, probe.calls...)
			} else if !isTokenRejected(err) {
				return err
			}
		}
		return nil
	})
	return open, err
}

// isTokenRejected includes the error of etcd's package auth, which some handlers return without a gRPC code.
func isTokenRejected(err error) bool {
	return etcdapi.IsError(err, rpctypes.ErrGRPCInvalidAuthToken) || status.Code(err) == codes.Unknown
}

// checkOpenCalls compares what etcd leaves open with --auth-open-calls. kept is nil if that is not set.
func (r *report) checkOpenCalls(open openCalls, kept []string) {
	if len(open.all()) == 0 {
		return
	}
	if kept == nil {
		r.block("open-calls", "%s. Balsa would reject them, and clients may depend on them: Patroni demotes its "+
			"primary without MemberList and LeaseKeepAlive. To keep them open, add BALSA_AUTH_OPEN_CALLS=%s to the "+
			"environment of each member, or auth-open-calls to its configuration file; etcd ignores both. List only "+
			"the calls that your clients need, or \"none\". Then check again with the member's settings",
			open.evidence(), strings.Join(open.all(), ","))
		return
	}
	closed := slices.DeleteFunc(open.all(), func(call string) bool { return slices.Contains(kept, call) })
	if len(closed) > 0 {
		r.note("open-calls", "--auth-open-calls omits %s: clients will need a valid login and the permission, "+
			"although %s", strings.Join(closed, ","), open.evidence())
	}
	r.note("open-calls", "set --auth-open-calls on every member. Whatever it lists, revoking a lease or listing its "+
		"keys will need a user. Changing alarms or moving the leader will need the root role. A client of the JSON "+
		"API will need a password to access keys, and never acts as the user in a member's certificate")
}
