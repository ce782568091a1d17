package rpc

import (
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
)

// WaitedFor names what a slow call spent most of its time on. Disks come before an election, which a stalled disk
// causes.
func (s *Interceptor) WaitedFor(c *rpcinfo.Call) string {
	ctx, ok := c.Ctx.(*callctx.Unary)
	if !ok {
		return ""
	}
	v, leader := s.config.Health.View(), s.view.LeaderOf(ctx.Term)
	significant := min(c.Took/2, s.config.ElectionTimeout)
	sawElection := !s.view.HasLeader() || s.view.Term.Load() != ctx.Term
	isLocal := ctx.ReadIndexTook > 0 && ctx.ReadIndexTook < c.Took/2 || isSerializableRange(c.Request) && !sawElection
	isSlowLeader := func(m health.Member) bool { return m.ID == leader && diskDelay(m) >= significant }
	switch {
	case isLocal && v.Self.Delays[health.StoreRead] < significant:
		return "this member"
	case diskDelay(v.Self) >= significant && !ctx.WasForwarded:
		return "this member's disk"
	case slices.ContainsFunc(v.Peers, isSlowLeader):
		return "the leader's disk"
	case sawElection:
		return "a leader"
	}
	return "the cluster"
}

func isSerializableRange(request any) bool {
	r, _ := request.(*pb.RangeRequest)
	return r.GetSerializable()
}

// diskDelay returns how long a member's disks hold up a request. The store works mostly in the background, so it counts
// only as far as it delays applying, or a read.
func diskDelay(m health.Member) time.Duration {
	d := &m.Delays
	return max(d[health.WAL], d[health.StoreRead], min(d[health.StoreWrite], d[health.Apply]))
}
