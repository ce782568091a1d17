package member

import (
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
)

// TestPublishedAnew: a member that answers clients at other URLs than before publishes them.
func TestPublishedAnew(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	s := l.member()
	l.now = world{[]balsa.Member{{ID: 1, Address: "one:1"}},
		[]kv.MemberAttributes{{ID: 1, Name: "one", ClientURLs: []string{"http://before:2379"}}}}
	l.before = l.now
	if !s.Publish(t.Context()) || len(l.proposed) != 1 || l.proposed[0].Publish == nil {
		t.Errorf("proposed: %+v; want the new URLs", l.proposed)
	}
}
