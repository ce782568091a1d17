// Package membership lists and changes the members by etcd's rules, and publishes this member's name and URLs.
package membership

import (
	"context"

	"github.com/balsa-raft/balsa/internal/server/member/levels"
	"github.com/balsa-raft/balsa/internal/server/member/newhistory"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// Manager combines the Raft configuration with what the members have published. It is safe for concurrent use.
type Manager struct {
	*part.Base
	Levels     *levels.Gate
	NewHistory *newhistory.Starter

	Requested RequestedTerms
}

// New returns a Manager.
func New(b *part.Base, levels *levels.Gate, history *newhistory.Starter) *Manager {
	return &Manager{Base: b, Levels: levels, NewHistory: history}
}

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
