// Package storemachine describes the store to package node, for a member that runs and for the offline commands. Each
// feature is a required method, so a wrapper of the store cannot lose one silently.
package storemachine

import (
	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Machine is the store as package node takes it.
type Machine = node.StateMachine[kv.Command, kv.Response]

// Store is a *kv.Store, or a wrapper of one.
type Store interface {
	balsa.StateMachine[kv.Command, kv.Response]
	balsa.OnDemandSnapshotter
	balsa.RestorerAt
	Revision() (current, compacted int64)
}

// New describes a store, which resumes from its disk.
func New(s Store) Machine {
	m := node.NewStateMachine(s)
	m.Revision = func() int64 {
		current, _ := s.Revision()
		return current
	}
	m.Features.Durable, m.Features.KeepsAlone, m.Features.RestoreAt = s, s.KeepsAlone, s.RestoreAt
	return m
}
