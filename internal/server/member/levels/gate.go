// Package levels keeps commands that a member cannot read out of the log. It raises the feature level.
package levels

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Node is what the package needs of the Raft node.
type Node interface {
	Propose(ctx context.Context, command kv.Command) (node.Result[kv.Response], error)
	Read(ctx context.Context, level balsa.ReadConsistency) (balsa.Index, error)
	Status() node.Status
	Done() <-chan struct{}
	Dial(ctx context.Context, to balsa.NodeID) (net.Conn, error)
	RTT(to balsa.NodeID) rtt.Estimate
}

// Store is what the package needs of the local store.
type Store interface {
	Members() []kv.MemberAttributes
	Level() int
}

// Config has the settings and the dependencies. member.Config and member.Member document them.
type Config struct {
	*settings.Settings
	Logger *slog.Logger
	Self   kv.MemberAttributes // what this member publishes

	Node  Node
	Store Store
}

// Gate admits commands by their feature level. It is safe for concurrent use.
type Gate struct {
	Config

	semaphore chan struct{} // one call at a time surveys the members and proposes

	// Guarded by semaphore.
	rejected   survey // the last survey, if it led to a rejection
	rejectedAt time.Time
}

// New returns a Gate.
func New(c Config) *Gate {
	return &Gate{Config: c, semaphore: make(chan struct{}, 1)}
}
