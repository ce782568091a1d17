package part

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
)

// terms is a node whose status shows the terms in next, one after the other.
type terms struct {
	Node
	next []balsa.Term
}

func (n *terms) Status() node.Status {
	s := node.Status{ID: 1, Term: n.next[0]} // without a leader the view queries it each time
	if len(n.next) > 1 {
		n.next = n.next[1:]
	}
	return s
}

// TestTermDoesNotFall: two requests query the node concurrently, and the one with the older response records it last.
func TestTermDoesNotFall(t *testing.T) {
	t.Parallel()
	v := NewView(&terms{next: []balsa.Term{5, 5, 7, 6}}, false)
	for _, want := range []uint64{7, 7} {
		if h := v.FillHeader(&pb.ResponseHeader{}, 0); h.RaftTerm != want {
			t.Errorf("term %d in a header, want %d", h.RaftTerm, want)
		}
	}
}

// TestRemovedVoterIsNoLearner: in the joint configuration that removes it, Raft reports a voter as a learner.
func TestRemovedVoterIsNoLearner(t *testing.T) {
	t.Parallel()
	for m, want := range map[node.Member]bool{
		{ID: 1}: false, {ID: 1, Learner: true}: true, {ID: 1, Learner: true, Promoting: true}: false,
		{ID: 1, Learner: true, Leaving: true}: false,
	} {
		if got := NewView(soleMember{self: m}, false).Learner(); got != want {
			t.Errorf("%+v is a learner: %v", m, got)
		}
	}
}

type soleMember struct {
	Node
	self node.Member
}

func (n soleMember) Status() node.Status {
	return node.Status{ID: n.self.ID, Members: []node.Member{n.self}}
}
