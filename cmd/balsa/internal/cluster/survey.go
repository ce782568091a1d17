package cluster

import (
	"context"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Member is the state of one member, as "balsa status" sees it.
type Member struct {
	Name       string
	Endpoint   string // for a member that is reached through a relay, that of the relay
	ClientURLs []string
	Learner    bool
	Unstarted  bool               // it was added, and has never connected
	Balsa      bool               // it runs Balsa, not etcd
	Status     *pb.StatusResponse // nil if it has not responded
	Error      string             // why it has not responded
	Lag        uint64             // number of entries that were committed some time ago and are not applied yet
}

// Survey discovers the members through the client's endpoints, and queries each one. It needs no quorum.
func Survey(ctx context.Context, c *client.Client) (members []Member, err error) {
	all, err := newLocator(ctx, c, fetchStatus).discover(ctx)
	if err != nil {
		return nil, err
	}
	findLagging(ctx, c, all)
	for _, m := range all {
		members = append(members, Member{
			Name: m.title(), Endpoint: m.at.address, Learner: m.member.GetIsLearner() || m.Status.GetIsLearner(),
			Unstarted: m.unstarted, Balsa: m.Level > 0, Status: m.Status, Error: m.Error, Lag: m.lag,
			ClientURLs: m.member.GetClientURLs(),
		})
	}
	return members, nil
}

const unstartedText = "not started, or catching up"
