package forward

import (
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/leases"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/member/writes"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// Config has the settings and the dependencies. member.Config and member.Member document them.
type Config struct {
	*settings.Settings
	Audit *audit.Auditor

	View      *part.View
	Metrics   *metrics.Metrics
	Health    *health.Signal
	Budget    *admit.Budget
	Reads     *reads.Barrier
	Routing   *Router
	Access    *access.Checker
	Responses *admit.Reserver
	Writes    *writes.Proposer
	Leases    *leases.Manager
}

// Forwarder creates the clients that call a proxy. It is safe for concurrent use.
type Forwarder struct{ Config }

// New returns a Forwarder.
func New(c Config) *Forwarder { return &Forwarder{Config: c} }
