package forward

import (
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
)

// Router has the current route. It is safe for concurrent use.
type Router struct {
	*part.Base
	Reads *reads.Barrier

	current atomic.Pointer[Route]
}

// NewRouter returns a Router.
func NewRouter(b *part.Base, reads *reads.Barrier) *Router {
	s := &Router{Base: b, Reads: reads}
	s.set(&Route{})
	return s
}
