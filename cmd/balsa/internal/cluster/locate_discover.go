package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

// discoverTimeout bounds a request for the member list. A server responds at once, unless it has just started and is
// waiting for a leader.
const discoverTimeout = 2500 * time.Millisecond

// discover returns the members that the endpoints know, or else the endpoints themselves. The reads are serializable,
// because "balsa status" must work without a quorum.
func (l *locator) discover(ctx context.Context) ([]*memberStatus, error) {
	list, err := anyMemberList(ctx, l.client)
	if err != nil {
		return nil, err
	}
	all := l.locate(ctx, list)
	// No member has published its URLs yet.
	if !slices.ContainsFunc(all, func(m *memberStatus) bool { return !m.unstarted }) {
		for i, address := range l.client.Endpoints {
			if slices.Index(l.client.Endpoints, address) == i {
				all = withEndpoint(all, l.given[i](), list.Cluster)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *memberStatus) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// withEndpoint adds the query of a given endpoint to the members of a cluster. A member that has responded there
// keeps one row.
func withEndpoint(all []*memberStatus, given *memberStatus, cluster uint64) []*memberStatus {
	header := given.Status.GetHeader()
	i := slices.IndexFunc(all, func(m *memberStatus) bool {
		return m.member != nil && header.GetClusterId() == cluster && header.GetMemberId() == m.member.ID
	})
	if i < 0 {
		return append(all, given)
	}
	if all[i].unstarted {
		all[i] = given.as(all[i].member)
	}
	return all
}

// anyMemberList returns the member list of the first endpoint that has one. It queries all endpoints concurrently: dead
// hosts do not respond, and sequential attempts would use up the timeout. The list is empty if no reachable endpoint
// knows the members yet.
func anyMemberList(ctx context.Context, c *client.Client) (starter.Roster, error) {
	lists, responses := make([]starter.Roster, len(c.Endpoints)), make([]bool, len(c.Endpoints))
	errs := callEach(ctx, c, givenTargets(c), func(ctx context.Context, i int, conn *grpc.ClientConn) error {
		ctx, cancel := context.WithTimeout(ctx, discoverTimeout)
		defer cancel()
		r, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{})
		lists[i] = starter.Roster{Cluster: r.GetHeader().GetClusterId(), Members: r.GetMembers()}
		code := status.Code(err)
		responses[i] = err == nil || code == codes.Unavailable || code == codes.FailedPrecondition ||
			etcdapi.IsError(err, rpctypes.ErrGRPCNotSupportedForLearner)
		return err
	})
	for _, list := range lists {
		if len(list.Members) > 0 {
			return list, nil
		}
	}
	if slices.Contains(responses, true) {
		return starter.Roster{}, nil
	}
	return starter.Roster{}, allUnreachable(errs)
}

// allUnreachable merges the errors of several endpoints into one.
func allUnreachable(errs []error) error {
	var failures []error
	var one *client.UnreachableError
	for _, err := range errs {
		if !errors.As(err, &one) {
			return err
		}
		failures = append(failures, one.Failures...)
	}
	return &cli.ExitError{Code: cli.ExitConnect, Err: &client.UnreachableError{Failures: failures, Hint: one.Hint}}
}
