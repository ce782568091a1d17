package admit

import (
	"context"
	"log/slog"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Store is what the package needs of the local store.
type Store interface {
	Measure(ctx context.Context, op kv.Op, bytesMax int64) (built, encoded int64)
	Members() []kv.MemberAttributes
}

// ReserverConfig has the settings and the dependencies. member.Config and member.Member document them.
type ReserverConfig struct {
	Logger *slog.Logger

	Store   Store
	Budget  *Budget
	Clients *Tracker
}

// Reserver charges responses to the memory budget, and to their client's limit. It is safe for concurrent use.
type Reserver struct {
	ReserverConfig

	dropLog ratelog.Limiter // rate-limits the log of dropped responses
}

// NewReserver returns a Reserver.
func NewReserver(c ReserverConfig) *Reserver { return &Reserver{ReserverConfig: c} }
