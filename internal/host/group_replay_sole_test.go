package host

import (
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// TestWhoCommitsItsLogAlone: any other member would apply entries that a leader may yet replace.
func TestWhoCommitsItsLogAlone(t *testing.T) {
	c := newCluster(t, 2).startAll()
	m := c.member(1)
	self, other := c.raft.Configuration.Members[0], c.raft.Configuration.Members[1]
	learner, replaced, wasVoter, staysVoter := other, self, other, self
	learner.Suffrage, learner.Target = raft.Learner, raft.Learner
	replaced.Incarnation++
	wasVoter.Suffrage, wasVoter.Old, staysVoter.Old = raft.NonMember, raft.Voter, raft.Voter
	at := func(i raft.Index, members ...raft.Member) raft.ConfigurationAt {
		return raft.ConfigurationAt{Index: i, Configuration: raft.Configuration{Members: members}}
	}
	forced := at(8, self)
	forced.Change = m.cluster
	type log = []raft.ConfigurationAt
	for name, test := range map[string]struct {
		log  log // the base, and the later configurations
		edit func(*raft.LogState)
		want bool
	}{
		"sole":                     {log: log{at(1, self)}, want: true},
		"beside a learner":         {log: log{at(1, self), at(8, self, learner)}, want: true},
		"one of two":               {log: log{at(1, self, other)}},
		"one of two initial ones":  {log: log{{}, at(8, self)}},
		"another is sole":          {log: log{at(1, other)}},
		"another directory is":     {log: log{at(1, replaced)}},
		"it is adding a voter":     {log: log{at(1, self), at(8, self, other)}},
		"it is removing a voter":   {log: log{at(1, self, other), at(4, staysVoter, wasVoter)}},
		"the removal is not known": {log: log{at(1, self, other), at(6, self)}},
		"the removal is committed": {log: log{at(1, self, other), at(5, self)}, want: true},
		"the removal is applied": {
			log{at(1, self, other), at(8, self)}, func(s *raft.LogState) { s.Applied = 8 }, true,
		},
		"forced":                    {log: log{at(1, self, other), forced}, want: true},
		"it has not campaigned":     {log: log{at(1, self)}, edit: func(s *raft.LogState) { s.HardState.VotedFor = 2 }},
		"its log has lost its end":  {log: log{at(1, self)}, edit: func(s *raft.LogState) { s.Former.LastIndex = 10 }},
		"it replaces its directory": {log: log{at(1, self)}, edit: func(*raft.LogState) { m.host.SetReplacing(true) }},
	} {
		state := raft.LogState{Last: 9, Committed: 5, Base: test.log[0], Configurations: test.log[1:]}
		state.HardState.VotedFor = 1
		if test.edit != nil {
			test.edit(&state)
		}
		j := &joining{host: m.host, config: c.raft, group: m.group}
		expect(t, name, j.isSoleVoter(state), test.want)
		if err := m.host.SetReplacing(false); err != nil {
			t.Fatal(err)
		}
	}
}
