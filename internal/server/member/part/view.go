package part

import (
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// ViewAgeMax is how stale the term and leader in a response header may be. Querying the node takes a lock, which is too
// costly for every request.
const ViewAgeMax = 10 * time.Millisecond

// View is the part of the node's status that every request needs.
type View struct {
	node              Node
	clusterID, SelfID uint64
	start             time.Time
	updatedAt         atomic.Int64 // when the node was last queried, relative to start
	Term, Leader      atomic.Uint64
	isLearner         atomic.Bool // as clients see this member: see membership.Roster
	hasReplicaRole    atomic.Bool // by its setting or its label, which is never removed
	refreshing        atomic.Bool

	leadership         atomic.Pointer[Leadership]
	isQuorumWithLeader atomic.Bool // only a hint: it ignores joint configurations
}

// NewView returns the view of a node. isReplica is the member's setting.
func NewView(n Node, isReplica bool) *View {
	s := n.Status()
	v := &View{node: n, clusterID: s.Cluster, SelfID: uint64(s.ID), start: time.Now()}
	v.hasReplicaRole.Store(isReplica)
	v.leadership.Store(newLeadership(0, 0))
	v.Update()
	return v
}

// Refresh queries the node if the view is stale or has no leader. Otherwise the first response after an election could
// carry an old term. While one caller refreshes, the others use the cached values.
func (v *View) Refresh() {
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

func (v *View) Update() { v.Observe(v.node.Status()) }

// Observe is Update for a caller that has a fresh status.
func (v *View) Observe(s node.Status) {
	// Updates may race. The term that clients see must not decrease.
	term := v.Term.Load()
	for uint64(s.Term) > term && !v.Term.CompareAndSwap(term, uint64(s.Term)) {
		term = v.Term.Load()
	}
	// The role comes first, or a demoted voter would reject a request in between.
	isOwnReplica := func(m node.Member) bool { return m.ID == s.ID && m.Data == etcdapi.ReplicaLabel }
	if slices.ContainsFunc(s.Members, isOwnReplica) {
		v.hasReplicaRole.Store(true)
	}
	v.isLearner.Store(slices.ContainsFunc(s.Members, func(m node.Member) bool { return m.ID == s.ID && IsLearner(m) }))
	v.Leader.Store(uint64(s.Leader))
	v.isQuorumWithLeader.Store(isQuorumWithLeader(s))
	v.observeLeader(s.Leader, s.Term)
	v.updatedAt.Store(int64(time.Since(v.start)))
}

// isQuorumWithLeader reports whether this member and the leader are a quorum, so that its reads take one round trip.
func isQuorumWithLeader(s node.Status) bool {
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
func (v *View) HasLeader() bool {
	v.Refresh()
	return v.Leader.Load() != 0
}

// Learner reports whether this member is a learner.
func (v *View) Learner() bool {
	v.Refresh()
	return v.isLearner.Load()
}

// IsReplica reports whether this member is a learner that serves all clients.
func (v *View) IsReplica() bool { return v.Learner() && v.hasReplicaRole.Load() }

// IsPlainLearner reports whether this member rejects most requests, as etcd's learners do.
func (v *View) IsPlainLearner() bool { return v.Learner() && !v.hasReplicaRole.Load() }

// FillHeader writes a response's header. Services that report no revision pass 0.
func (v *View) FillHeader(h *pb.ResponseHeader, revision int64) *pb.ResponseHeader {
	v.Refresh()
	h.ClusterId, h.MemberId, h.Revision, h.RaftTerm = v.clusterID, v.SelfID, revision, v.Term.Load()
	return h
}

// IsLeader reports whether this member is the leader.
func (v *View) IsLeader() bool {
	v.Refresh()
	return v.Leader.Load() == v.SelfID
}

// IsLearner reports whether clients see m as a learner. Raft also calls a voter a learner while it is being removed.
func IsLearner(m node.Member) bool { return m.Learner && !m.Promoting && !m.Leaving }

// IsSwitching reports whether a switchover is in progress. That is a server's only atomic change, and it removes no
// member, so Leaving then means a demotion.
func IsSwitching(st node.Status) bool { return st.VotersBefore != nil }

// IsQuorumWithLeader is a hint that this member's reads take one round trip.
func (v *View) IsQuorumWithLeader() bool { return v.isQuorumWithLeader.Load() }
