package migrate

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cluster"
	"github.com/balsa-raft/balsa/internal/server/etcderr"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// clusterState is what the running cluster has reported.
type clusterState struct {
	members []cluster.Member
	auth    bool
	leases  int
	v2Keys  bool
	err     error // set if auth and leases could not be read
}

// inspect queries the cluster. It reads no v3 keys: etcd walks its whole index for each page of a scan, which would
// slow down a large cluster.
func inspect(ctx context.Context, c *client.Client) (s clusterState, err error) {
	if s.members, err = cluster.Survey(ctx, c); err != nil {
		return s, err
	}
	i := slices.IndexFunc(s.members, isLeader)
	if i < 0 {
		return s, nil
	}
	leader := *c
	leader.Endpoints = []string{s.members[i].Endpoint}
	s.err = leader.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		if s.auth, err = authEnabled(ctx, conn); err != nil {
			return err
		}
		r, err := pb.NewLeaseClient(conn).LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
		s.leases = len(r.GetLeases())
		return err
	})
	s.v2Keys = hasV2Keys(ctx, c, s.members[i].Endpoint)
	return s, nil
}

func isLeader(m cluster.Member) bool {
	return m.Status.GetLeader() != 0 && m.Status.GetLeader() == m.Status.GetHeader().GetMemberId()
}

func authEnabled(ctx context.Context, conn *grpc.ClientConn) (bool, error) {
	auth := pb.NewAuthClient(conn)
	r, err := auth.AuthStatus(ctx, &pb.AuthStatusRequest{})
	if status.Code(err) == codes.Unimplemented { // etcd 3.4
		_, err = auth.Authenticate(ctx, &pb.AuthenticateRequest{})
		return !etcderr.Is(err, rpctypes.ErrGRPCAuthNotEnabled), nil
	}
	return r.GetEnabled(), err
}

// hasV2Keys reports whether the member serves the v2 API, and has keys in it.
func hasV2Keys(ctx context.Context, c *client.Client, endpoint string) bool {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	const limit = 1 << 20
	response, body, err := c.Get(ctx, endpoint, "/v2/keys/", limit)
	if err != nil {
		return false
	}
	var root struct{ Node struct{ Nodes []struct{} } }
	_ = json.Unmarshal(body, &root) // a listing that exceeds the limit has keys too
	return response.StatusCode == http.StatusOK && (len(root.Node.Nodes) > 0 || len(body) == limit)
}
