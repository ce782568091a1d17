// Package alarms has the cluster's two alarms, and the checks that raise them.
//
//   - The Quota rejects the writes for which the store or the disk has no space, and raises NOSPACE.
//   - The CorruptionChecker compares the members' data, and raises CORRUPT if it differs.
//   - The Setter proposes the commands that raise and disarm them.
package alarms

import (
	"context"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/levels"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Node is what the package needs of the Raft node.
type Node interface {
	Propose(ctx context.Context, command kv.Command) (node.Result[kv.Response], error)
	Read(ctx context.Context, level balsa.ReadConsistency) (balsa.Index, error)
}

// Store is what the package needs of the local store.
type Store interface {
	AlarmIs(r kv.AlarmRequest) bool
}

// Config has the settings and the dependencies. member.Config and member.Member document them.
type Config struct {
	*settings.Settings

	Node   Node
	Store  Store
	Levels *levels.Gate
}

// Setter proposes changes of alarms. It is safe for concurrent use.
type Setter struct{ Config }

// New returns a Setter.
func New(c Config) *Setter { return &Setter{Config: c} }
