package member

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// ViewAgeMax is how stale the term and leader in a response header may be. Querying the node takes a lock, which is too
// costly for every request.
const ViewAgeMax = 10 * time.Millisecond

// view is the part of the node's status that every request needs.
type view struct {
	node              raftnode.Node
	clusterID, SelfID uint64
	start             time.Time
	updatedAt         atomic.Int64 // when the node was last queried, relative to start
	Term, Leader      atomic.Uint64
	isLearner         atomic.Bool // as clients see this member: see Roster
	refreshing        atomic.Bool

	leadership         atomic.Pointer[leadership]
	isQuorumWithLeader atomic.Bool // only a hint: it ignores joint configurations
}

func NewView(n raftnode.Node) *view {
	s := n.Status()
	v := &view{node: n, clusterID: s.Cluster, SelfID: uint64(s.ID), start: time.Now()}
	v.leadership.Store(newLeadership(0, 0))
	v.Update()
	return v
}

// Refresh queries the node if the view is stale or has no leader. Otherwise the first response after an election could
// carry an old term. While one caller refreshes, the others use the cached values.
func (v *view) Refresh() {
	if v.Leader.Load() == 0 {
		v.Update()
		return
	}
	now := int64(time.Since(v.start))
	if now-v.updatedAt.Load() < int64(ViewAgeMax) || !v.refreshing.CompareAndSwap(false, true) {
		return
	}
	v.Update()
	v.refreshing.Store(false)
}

func (v *view) Update() { v.observe(v.node.Status()) }

func (v *view) observe(s balsa.Status) {
	// Updates may race. The term that clients see must not decrease.
	term := v.Term.Load()
	for uint64(s.Term) > term && !v.Term.CompareAndSwap(term, uint64(s.Term)) {
		term = v.Term.Load()
	}
	v.isLearner.Store(slices.ContainsFunc(s.Members, func(m balsa.Member) bool { return m.ID == s.ID && IsLearner(m) }))
	v.Leader.Store(uint64(s.Leader))
	v.isQuorumWithLeader.Store(isQuorumWithLeader(s))
	v.observeLeader(s.Leader, s.Term)
	v.updatedAt.Store(int64(time.Since(v.start)))
}

// isQuorumWithLeader reports whether this member and the leader are a quorum, so that its reads take one round trip.
func isQuorumWithLeader(s balsa.Status) bool {
	voters, isVoter := 0, false
	for _, m := range s.Members {
		if !m.Learner {
			voters++
			isVoter = isVoter || m.ID == s.ID
		}
	}
	return isVoter && voters <= 3
}

// HasLeader reports whether this member knows of a leader.
func (v *view) HasLeader() bool {
	v.Refresh()
	return v.Leader.Load() != 0
}

// Learner reports whether this member is a learner.
func (v *view) Learner() bool {
	v.Refresh()
	return v.isLearner.Load()
}

// FillHeader writes a response's header. Services that report no revision pass 0.
func (v *view) FillHeader(h *pb.ResponseHeader, revision int64) *pb.ResponseHeader {
	v.Refresh()
	h.ClusterId, h.MemberId, h.Revision, h.RaftTerm = v.clusterID, v.SelfID, revision, v.Term.Load()
	return h
}
