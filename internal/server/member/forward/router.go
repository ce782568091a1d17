package forward

import (
	"log/slog"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// RouterConfig has the settings and the dependencies. member.Config and member.Member document them.
type RouterConfig struct {
	*settings.Settings
	Logger *slog.Logger

	View    *part.View
	Metrics *metrics.Metrics
	Health  *health.Signal
	Peers   part.Peers
	Reads   *reads.Barrier
}

// Router has the current route. It is safe for concurrent use.
type Router struct {
	RouterConfig

	current atomic.Pointer[Route]
}

// NewRouter returns a Router.
func NewRouter(c RouterConfig) *Router {
	s := &Router{RouterConfig: c}
	s.set(&Route{})
	return s
}
