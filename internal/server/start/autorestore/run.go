package autorestore

import (
	"context"

	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// Config configures Run.
type Config struct {
	*settings.Settings // InitialCluster lists all members, even if the server joins
	settings.Deps      // with an Archive and a Logger
	Ports              *waiting.Ports
	// History is the one to restore: see archive.Restorer.
	History string
}

// Run restores an empty data directory from the archive, if the cluster has lost all of its data directories. If it has
// not, Run returns a member that has data.
func Run(ctx context.Context, c Config) (*startup.Survivor, error) {
	r, err := newRestorer(ctx, c)
	if err != nil {
		return nil, err
	}
	p, err := r.run(ctx)
	if p == nil || err != nil {
		return nil, err
	}
	self := p.FindAddress(r.MemberList().Addresses...)
	return &startup.Survivor{
		Address:         p.Address,
		AwaitsBootstrap: self.Cluster == r.self.Cluster() && self.Member == r.self.ID && self.Incarnation == 0,
		IsRunning:       func(ctx context.Context) bool { return r.survey(ctx, p.Address).At(p.Address).IsRunning() },
	}, nil
}
