package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cluster"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/start/migration/precheck"
)

// inspect queries the cluster. It reads no v3 keys: etcd walks its whole index for each page of a scan, which would
// slow down a large cluster.
func inspect(ctx context.Context, c *client.Client) (s precheck.Cluster, err error) {
	if s.Members, err = cluster.Survey(ctx, c); err != nil {
		return s, err
	}
	i := slices.IndexFunc(s.Members, precheck.Member.IsLeader)
	if i < 0 {
		return s, nil
	}
	leader := *c
	if !c.WithholdsLogin(s.Members[i].Endpoint) {
		leader.Endpoints = []string{s.Members[i].Endpoint}
	}
	s.HasEmptyPassword = c.Login.User != "" && c.Login.Password == "" && c.Login.JWT == ""
	s.Err = leader.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		if s.Auth, err = authEnabled(ctx, conn); err != nil {
			return err
		}
		r, err := pb.NewLeaseClient(conn).LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
		s.Leases = len(r.GetLeases())
		return err
	})
	for _, m := range s.Members { // their flags and patch releases may differ
		if m.Status != nil && !m.Learner && !m.Balsa {
			probe(ctx, c, m, &s)
		}
	}
	return s, nil
}

// probe adds what a member offers its clients, and Balsa would not.
func probe(ctx context.Context, c *client.Client, m precheck.Member, s *precheck.Cluster) {
	s.V2Keys = s.V2Keys || hasV2Keys(ctx, c, m.Endpoint)
	if !s.Auth {
		return
	}
	open, err := probeOpenCalls(ctx, c, m.Endpoint)
	s.Err = cmp.Or(s.Err, err)
	s.OpenCalls.AddServed(open)
	if url, hasTLS := gatewayURL(m); hasTLS {
		probeGateway(ctx, c, url, &s.OpenCalls)
	}
}

func authEnabled(ctx context.Context, conn *grpc.ClientConn) (bool, error) {
	auth := pb.NewAuthClient(conn)
	r, err := auth.AuthStatus(ctx, &pb.AuthStatusRequest{})
	if status.Code(err) == codes.Unimplemented { // etcd 3.4
		_, err = auth.Authenticate(ctx, &pb.AuthenticateRequest{})
		return !etcdapi.IsError(err, rpctypes.ErrGRPCAuthNotEnabled), nil
	}
	return r.GetEnabled(), err
}

// hasV2Keys reports whether the member serves the v2 API, and has keys in it or hides them behind a v2 login.
func hasV2Keys(ctx context.Context, c *client.Client, endpoint string) bool {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	const limit = 1 << 20
	response, body, err := c.Get(ctx, endpoint, "/v2/keys/", limit)
	if err != nil {
		return false
	}
	if response.StatusCode == http.StatusUnauthorized {
		return true
	}
	var root struct{ Node struct{ Nodes []struct{} } }
	_ = json.Unmarshal(body, &root) // a listing that exceeds the limit has keys too
	return response.StatusCode == http.StatusOK && (len(root.Node.Nodes) > 0 || len(body) == limit)
}
