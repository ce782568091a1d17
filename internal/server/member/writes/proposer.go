// Package writes validates a client's command, checks it against all limits, and proposes it. checks.go lists
// the checks.
package writes

import (
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/levels"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
)

// Parts are the other parts of the member that a write passes.
type Parts struct {
	Budget    *admit.Budget
	Responses *admit.Reserver
	Reads     *reads.Barrier
	Access    *access.Checker
	Levels    *levels.Gate
	Quota     *alarms.Quota

	MemoryLimiter *MemoryLimiter
}

// Proposer is the write path. It is safe for concurrent use.
type Proposer struct {
	*part.Base
	Parts

	IsRehearsal bool // the cluster rehearses a takeover

	window *window
}

// New returns a Proposer.
func New(b *part.Base, parts Parts) *Proposer {
	return &Proposer{
		Base: b, Parts: parts, IsRehearsal: lineage.IsRehearsal(b.Node.Status().Cluster),
		window: newWindow(&parts.Budget.Budget, b.Timeout),
	}
}
