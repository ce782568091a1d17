package instance

import (
	"context"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestQueuesCheckBeforeProposing: a lock or election call without the permission writes nothing to the Raft log, not
// even a lease, and fails with the error that other calls get.
func TestQueuesCheckBeforeProposing(t *testing.T) { simulate(t, testQueuesCheckBeforeProposing) }

func testQueuesCheckBeforeProposing(t *testing.T) {
	s := start(t, nil)
	c, _, reader := s.withUsers(t)
	propose := func(ctx context.Context, c kv.Command) (node.Result[kv.Response], error) {
		if c.Txn != nil || c.DeleteRange != nil || c.LeaseGrant != nil {
			t.Errorf("proposed: %+v", c)
		}
		return s.node.Node.Propose(ctx, c)
	}
	s.node.propose.Store(&propose)
	for _, call := range [][2]string{
		{"Lock", `name:"a"`}, {"Lock", `name:"a" lease:1`}, {"Unlock", `key:"a/1"`},
		{"Campaign", `name:"a"`}, {"Campaign", `name:"a" lease:1`},
		{"Proclaim", `leader:{key:"a/1"}`}, {"Proclaim", `leader:{key:"a/1" lease:1}`},
		{"Resign", `leader:{key:"a/1"}`}, {"Resign", `leader:{key:"a/1" lease:1}`},
	} {
		for want, md := range map[string][]string{
			"user name is empty": nil, "invalid auth token": {"token", "stale"}, "permission denied": {"token", reader},
		} {
			if got := c.call(call[0], call[1], md...); !strings.HasSuffix(got, want) {
				t.Errorf("%s: %s, want %s", call, got, want)
			}
		}
	}
}
