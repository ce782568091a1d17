// Package access identifies the client of a call, and checks its permissions (Checker). It keeps the keys that sign
// tokens (Ring).
package access

import (
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Node is what the package needs of the Raft node.
type Node interface {
	CheckCaughtUp() error
	Status() node.Status
}

// Store is what the package needs of the local store.
type Store interface {
	Auth() *auth.State
	VisitLeaseKeys(id int64, visit func(key string) bool)
	LeasesAfter(grant uint64, limit int) []kv.Lease
	CheckWriter(id int64, user string, authRevision uint64, check func() error) error
}

// Config has the settings and the dependencies. member.Config and member.Member document them.
type Config struct {
	*settings.Settings
	ID      uint64
	Preview *LogPreview

	Node   Node
	Store  Store
	Peers  part.Peers
	Tokens *authn.Tokens
	Reads  *reads.Barrier
}

// Checker applies the users and roles of the local store. It is safe for concurrent use.
type Checker struct {
	Config

	peerHadAuth atomic.Bool // see awaitUsers; it outlasts the connection to that peer
}

// New returns a Checker.
func New(c Config) *Checker { return &Checker{Config: c} }
