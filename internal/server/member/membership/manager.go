// Package membership lists and changes the members by etcd's rules, and publishes this member's name and URLs.
package membership

import (
	"context"
	"log/slog"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/levels"
	"github.com/balsa-raft/balsa/internal/server/member/newhistory"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Node is what the package needs of the Raft node.
type Node interface {
	Propose(ctx context.Context, command kv.Command) (node.Result[kv.Response], error)
	Read(ctx context.Context, level balsa.ReadConsistency) (balsa.Index, error)
	ChangeMembers(ctx context.Context, change node.Change) error
	Status() node.Status
	Connections() []node.Connection
	Done() <-chan struct{}
	Err() error
}

// Store is what the package needs of the local store.
type Store interface {
	Members() []kv.MemberAttributes
}

// Config has the settings and the dependencies. member.Config and member.Member document them.
type Config struct {
	*settings.Settings
	ID              uint64
	Logger          *slog.Logger
	ClientURLs      []string
	InitialPeerURLs map[uint64][]string
	PeerTLS         *node.TLS

	Node    Node
	Store   Store
	Levels  *levels.Gate
	History *newhistory.Starter
}

// Manager combines the Raft configuration with what the members have published. It is safe for concurrent use.
type Manager struct {
	Config
	Requested RequestedTerms
}

// New returns a Manager.
func New(c Config) *Manager { return &Manager{Config: c} }

// Start publishes this member, and then closes ready. Its loops run until ctx ends.
func (s *Manager) Start(ctx context.Context, start func(func()), ready chan<- struct{}) {
	start(func() {
		if s.publish(ctx) {
			s.logPeers()
			s.Logger.Info("ready to serve client requests")
			close(ready)
			start(func() { s.publishPriority(ctx) })
			start(func() { s.publishRole(ctx) })
			s.updatePeerURLs(ctx)
		}
	})
	start(func() { s.forgetRemoved(ctx) })
}
