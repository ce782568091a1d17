package reads

import (
	"github.com/balsa-raft/balsa/internal/server/etcdapi/revtime"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// Sampler fills and serves the revision-to-time index. It is safe for concurrent use.
type Sampler struct {
	*part.Base
	Reads *Barrier

	revisionTimes revtime.Index
}

// NewSampler returns a Sampler.
func NewSampler(b *part.Base, reads *Barrier) *Sampler { return &Sampler{Base: b, Reads: reads} }
