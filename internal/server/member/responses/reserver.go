// Package responses reserves the memory of a response before it is built.
package responses

import (
	"context"
	"log/slog"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/server/api/clientlimit"
	"github.com/balsa-raft/balsa/internal/server/member/membudget"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Store is what the package needs of the local store.
type Store interface {
	Measure(ctx context.Context, op kv.Op, bytesMax int64) (built, encoded int64)
	Members() []kv.MemberAttributes
}

// Config has the settings and the dependencies. member.Config and member.Member document them.
type Config struct {
	Logger *slog.Logger

	Store   Store
	Budget  *membudget.Budget
	Clients *clientlimit.Tracker
}

// Reserver charges responses to the memory budget, and to their client's limit. It is safe for concurrent use.
type Reserver struct {
	Config

	dropLog ratelog.Limiter // rate-limits the log of dropped responses
}

// New returns a Reserver.
func New(c Config) *Reserver { return &Reserver{Config: c} }
