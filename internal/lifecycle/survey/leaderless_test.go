package survey

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// TestJudgeLeaderless: member 1 of cluster 7 stops only if no quorum is left beside a serving cluster of its members.
func TestJudgeLeaderless(t *testing.T) {
	both := func(change func(*Reply)) func(*Own, []Reply) {
		return func(_ *Own, r []Reply) { change(&r[0]); change(&r[1]) }
	}
	for name, test := range map[string]struct {
		change func(*Own, []Reply)
		stops  bool
	}{
		"it has missed a restore": {func(*Own, []Reply) {}, true},
		"it was restored alone":   {func(own *Own, _ []Reply) { own.Previous = []uint64{8} }, true},
		"they have new members":   {both(func(r *Reply) { r.Member += 10 }), true},
		"they do not list it":     {both(func(r *Reply) { r.Members = nil }), true},

		"one peer is down":      {func(_ *Own, r []Reply) { r[1].Description = lineage.Description{} }, false},
		"one peer waits":        {func(_ *Own, r []Reply) { r[1].Phase = lineage.PhaseWaiting }, false},
		"one peer is its own":   {func(_ *Own, r []Reply) { r[1].Cluster = 7 }, false},
		"it has a leader":       {func(own *Own, _ []Reply) { own.HasLeader = true }, false},
		"it is a replica":       {func(o *Own, _ []Reply) { o.Membership.Members[0].Suffrage = raft.Learner }, false},
		"they have no leader":   {both(func(r *Reply) { r.HasLeader = false }), false},
		"they are unrelated":    {both(func(r *Reply) { r.Member, r.Members = r.Member+10, nil }), false},
		"they are a drill":      {both(func(r *Reply) { r.Cluster = lineage.Drill(7) }), false},
		"they are its recovery": {both(func(r *Reply) { r.Cluster = lineage.RecoveredID(7, 1) }), false},
	} {
		c := raft.NewConfiguration(1, 2, 3)
		for i := range c.Members {
			c.Members[i].Address = c.Members[i].ID.Hex()
		}
		own := Own{Record: lineage.Record{Cluster: 7, Member: 1}.WithMembers(c)}
		var replies []Reply
		for _, m := range c.Members[1:] {
			peer := lineage.Record{Cluster: 8, Member: m.ID, HasLeader: true}.WithMembers(c)
			peer.Membership.Index = 5
			replies = append(replies, Reply{Address: m.Address, Description: peer.Description()})
		}
		test.change(&own, replies)
		if v := JudgeLeaderless(own, Survey{Replies: replies}); (v.Peers == startup.OtherCluster) != test.stops {
			t.Errorf("%s: got %s", name, v.Peers)
		}
	}
}
