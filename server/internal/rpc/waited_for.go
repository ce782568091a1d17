package rpc

import (
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
)

// WaitedFor names what a slow call spent most of its time on.
func (s *Interceptor) WaitedFor(c *rpcinfo.Call) string {
	ctx, ok := c.Ctx.(*member.CallContext)
	if !ok {
		return ""
	}
	s.View.Refresh()
	switch {
	case s.View.Leader.Load() == 0 || s.View.Term.Load() != ctx.Term:
		return "a leader"
	case ctx.ReadIndexTook > 0 && ctx.ReadIndexTook < c.Took/2:
		return "this member"
	}
	return "the cluster"
}
