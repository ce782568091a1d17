package server

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// viewAgeMax is how old the term and the leader in a response header may be. To ask the node takes a lock, which
// every hundred thousandth request can afford, but not every one.
const viewAgeMax = 10 * time.Millisecond

// view is the part of the node's status that every request needs.
type view struct {
	node              raftnode.Node
	clusterID, selfID uint64
	start             time.Time
	asked             atomic.Int64 // when the node was last asked, since start
	term, leader      atomic.Uint64
	isLearner         atomic.Bool // as clients see this member: see roster
	refreshing        atomic.Bool
}

func newView(n raftnode.Node) *view {
	s := n.Status()
	v := &view{node: n, clusterID: s.Cluster, selfID: uint64(s.ID), start: time.Now()}
	v.ask()
	return v
}

// refresh asks the node again if the view is old, or if it has no leader. Otherwise the first response after an
// election could carry an older term. While one caller asks, the others use what is there.
func (v *view) refresh() {
	if v.leader.Load() == 0 {
		v.ask()
		return
	}
	now := int64(time.Since(v.start))
	if now-v.asked.Load() < int64(viewAgeMax) || !v.refreshing.CompareAndSwap(false, true) {
		return
	}
	v.ask()
	v.refreshing.Store(false)
}

func (v *view) ask() {
	s := v.node.Status()
	// Two callers may ask at once. The term that clients see must not fall.
	term := v.term.Load()
	for uint64(s.Term) > term && !v.term.CompareAndSwap(term, uint64(s.Term)) {
		term = v.term.Load()
	}
	v.isLearner.Store(slices.ContainsFunc(s.Members, func(m balsa.Member) bool { return m.ID == s.ID && isLearner(m) }))
	v.leader.Store(uint64(s.Leader))
	v.asked.Store(int64(time.Since(v.start)))
}

// hasLeader reports whether this member knows of a leader.
func (v *view) hasLeader() bool {
	v.refresh()
	return v.leader.Load() != 0
}

// learner reports whether this member is a learner.
func (v *view) learner() bool {
	v.refresh()
	return v.isLearner.Load()
}

// fill writes a response's header. Services that report no revision pass 0.
func (v *view) fill(h *pb.ResponseHeader, revision int64) *pb.ResponseHeader {
	v.refresh()
	h.ClusterId, h.MemberId, h.Revision, h.RaftTerm = v.clusterID, v.selfID, revision, v.term.Load()
	return h
}
