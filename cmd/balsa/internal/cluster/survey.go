package cluster

import (
	"context"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/start/migration/precheck"
)

// Survey discovers the members through the client's endpoints, and queries each one for "balsa migrate check".
// It needs no quorum.
func Survey(ctx context.Context, c *client.Client) (members []precheck.Member, err error) {
	all, err := newLocator(ctx, c, fetchStatus).discover(ctx)
	if err != nil {
		return nil, err
	}
	findLagging(ctx, c, all)
	for _, m := range all {
		members = append(members, precheck.Member{
			Name: m.title(), Endpoint: m.at.address, Learner: m.member.GetIsLearner() || m.Status.GetIsLearner(),
			Unstarted: m.unstarted, Balsa: m.Level > 0, Status: m.Status, Error: m.Error, Lag: m.lag,
			ClientURLs: m.member.GetClientURLs(),
		})
	}
	return members, nil
}

const unstartedText = "not started, or catching up"
