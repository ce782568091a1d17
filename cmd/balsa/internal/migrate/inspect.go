package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cluster"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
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
	// hasEmptyPassword is set if the check itself logs in with one.
	hasEmptyPassword bool
	openCalls        openCalls
	err              error // set if auth, leases or openCalls could not be read
}

// id returns the cluster ID, or zero if no member has responded.
func (s clusterState) id() (id uint64) {
	for _, m := range s.members {
		id = cmp.Or(id, m.Status.GetHeader().GetClusterId())
	}
	return id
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
	if !c.WithholdsLogin(s.members[i].Endpoint) {
		leader.Endpoints = []string{s.members[i].Endpoint}
	}
	s.hasEmptyPassword = c.Login.User != "" && c.Login.Password == "" && c.Login.JWT == ""
	s.err = leader.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		if s.auth, err = authEnabled(ctx, conn); err != nil {
			return err
		}
		r, err := pb.NewLeaseClient(conn).LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
		s.leases = len(r.GetLeases())
		return err
	})
	for _, m := range s.members { // their flags and patch releases may differ
		if m.Status != nil && !m.Learner && !m.Balsa {
			s.probe(ctx, c, m)
		}
	}
	return s, nil
}

// probe adds what a member offers its clients, and Balsa would not.
func (s *clusterState) probe(ctx context.Context, c *client.Client, m cluster.Member) {
	s.v2Keys = s.v2Keys || hasV2Keys(ctx, c, m.Endpoint)
	if !s.auth {
		return
	}
	open, err := probeOpenCalls(ctx, c, m.Endpoint)
	s.err = cmp.Or(s.err, err)
	s.openCalls.served = union(s.openCalls.served, open)
	if url, hasTLS := gatewayURL(m); hasTLS {
		s.openCalls.probeGateway(ctx, c, url)
	}
}

func isLeader(m cluster.Member) bool {
	return m.Status.GetLeader() != 0 && m.Status.GetLeader() == m.Status.GetHeader().GetMemberId()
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
