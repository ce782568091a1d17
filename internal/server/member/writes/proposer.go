// Package writes validates a client's command, checks it against all limits, and proposes it.
package writes

import (
	"context"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/levels"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Node is what the package needs of the Raft node.
type Node interface {
	Propose(ctx context.Context, command kv.Command) (node.Result[kv.Response], error)
	ProposeTagged(ctx context.Context, command kv.Command, tag *proposaltag.Tag) (node.Result[kv.Response], error)
	Await(ctx context.Context, tag *proposaltag.Tag, delegate func()) (node.Result[kv.Response], error)
}

// Store is what the package needs of the local store.
type Store interface {
	RangeContext(ctx context.Context, r kv.RangeRequest) (kv.RangeResponse, error)
	Auth() *auth.State
	Members() []kv.MemberAttributes
	CountLeaseKeys(id int64) int64
	Weigh(from, end string, limit int, visit func(kv.Weight)) (next string)
	Counts() kv.Counts
}

// Config has the settings and the dependencies. member.Config and member.Member document them.
type Config struct {
	*settings.Settings
	Disk        *platform.Disk
	IsRehearsal bool // the cluster rehearses a takeover

	Node      Node
	Store     Store
	Metrics   *metrics.Metrics
	Budget    *admit.Budget
	Reads     *reads.Barrier
	Access    *access.Checker
	Responses *admit.Reserver
	Levels    *levels.Gate
	Quota     *alarms.Quota
}

// Proposer is the write path. It is safe for concurrent use.
type Proposer struct {
	Config

	FullLeases fullLeases
	window     *window
}

// New returns a Proposer.
func New(c Config) *Proposer {
	return &Proposer{Config: c, window: newWindow(&c.Budget.Budget, c.Timeout)}
}
