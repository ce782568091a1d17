package migrate

import (
	"context"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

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
