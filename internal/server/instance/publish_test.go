package instance

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestFollowerRemovesItself: a follower that removes itself responds as soon as it is removed. It does not try to
// delete its attributes, which it no longer can. The leader deletes them.
func TestFollowerRemovesItself(t *testing.T) { simulate(t, testFollowerRemovesItself) }

func testFollowerRemovesItself(t *testing.T) {
	one := startInitialMember(t, nil)
	two := one.join(t, false)
	three := two.join(t, false)
	eventually(t, "three voters", func() bool { return one.voters() == 3 })
	servers := []*testServer{one, two, three}
	var follower, leader *testServer
	eventually(t, "a leader", func() bool {
		for _, s := range servers {
			if s.isLeading() {
				leader = s
			} else {
				follower = s
			}
		}
		return leader != nil
	})
	// A member that proposes after its removal waits until the leader rejects that, or for longer.
	proposed := make(chan kv.Command, 10)
	f := func(ctx context.Context, c kv.Command) (node.Result[kv.Response], error) {
		proposed <- c
		return follower.node.Node.Propose(ctx, c)
	}
	follower.node.propose.Store(&f)
	got := (caller{t, follower.conn}).call("MemberRemove", fmt.Sprintf("ID: %d", follower.config.ID))
	if !strings.HasPrefix(got, "header") || strings.Count(got, "members:") != 2 {
		t.Errorf("a follower removes itself: %s", got)
	}
	if len(proposed) > 0 {
		t.Errorf("the removed member proposes %+v", <-proposed)
	}
	eventually(t, "the leader to delete its attributes", func() bool { return len(leader.Store.Members()) == 2 })
}
