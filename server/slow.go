package server

import "github.com/balsa-raft/balsa/server/internal/rpcinfo"

// waitedFor says what a slow call spent most of its time on.
func (s *interceptor) waitedFor(c *rpcinfo.Call) string {
	ctx, ok := c.Ctx.(*callContext)
	if !ok {
		return ""
	}
	s.view.refresh()
	switch {
	case s.view.leader.Load() == 0 || s.view.term.Load() != ctx.term:
		return "a leader"
	case ctx.agreed > 0 && ctx.agreed < c.Took/2:
		return "this member"
	}
	return "the cluster"
}
