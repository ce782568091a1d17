package httpapi

import (
	"log/slog"
	"time"

	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	"github.com/balsa-raft/balsa/server/internal/metrics"
	"github.com/balsa-raft/balsa/server/internal/nodetest"
)

type lagging struct{ nodetest.Lagging }

func (*lagging) CheckCaughtUp() error { return nil }

// member returns a member that runs on l.
func (l *lagging) member() *member.Member {
	config := member.Config{ID: 1, Name: "one", MaxLearners: 1, MaxTxnOps: 128, Logger: slog.New(slog.DiscardHandler)}
	return &member.Member{
		Config: config, Node: l, Store: l, View: member.NewView(l), Metrics: &metrics.Metrics{},
		Budget:  &membudget.Budget{},
		Timeout: testTimeout,
	}
}

// testTimeout is how long a test waits for something that takes milliseconds on an idle host.
const testTimeout = 30 * time.Second
