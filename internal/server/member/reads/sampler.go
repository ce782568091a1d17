package reads

import (
	"context"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/revtime"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// samplerNode is what the package needs of the Raft node.
type samplerNode interface {
	Read(ctx context.Context, level balsa.ReadConsistency) (balsa.Index, error)
	CheckCaughtUp() error
}

// samplerStore is what the package needs of the local store.
type samplerStore interface {
	Revision() (current, compacted int64)
}

// SamplerConfig has the settings and the dependencies. member.Config and member.Member document them.
type SamplerConfig struct {
	Node  samplerNode
	Store samplerStore
	View  *part.View
	Reads *Barrier
}

// Sampler fills and serves the revision-to-time index. It is safe for concurrent use.
type Sampler struct {
	SamplerConfig

	revisionTimes revtime.Index
}

// NewSampler returns a Sampler.
func NewSampler(c SamplerConfig) *Sampler { return &Sampler{SamplerConfig: c} }
