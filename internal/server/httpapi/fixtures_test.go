package httpapi

import (
	"log/slog"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

type lagging struct{ nodetest.Lagging }

func (*lagging) CheckCaughtUp() error { return nil }

// member returns a member that runs on l.
func (l *lagging) member() *member.Member {
	l.Store = memdisk.NewStore()
	return member.New(member.Config{Setup: part.Setup{
		Settings: &settings.Settings{
			Name: "one", MaxLearners: 1, MaxTxnOps: 128, MemoryBytes: 1 << 30, Timeout: testTimeout,
		},
		Identity: settings.Identity{ID: 1},
		Deps:     settings.Deps{Logger: slog.New(slog.DiscardHandler)},
		Metrics:  metrics.New(false), Health: &health.Signal{},
	}}, l, l, nil, nil)
}

// testTimeout is how long a test waits for something that takes milliseconds on an idle host.
const testTimeout = 30 * time.Second
