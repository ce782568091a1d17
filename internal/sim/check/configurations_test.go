package check

import (
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// joint returns the joint configuration that leads from the voters of one configuration to those of another.
func joint(old, now raft.Configuration) raft.Configuration {
	var c raft.Configuration
	for id := raft.NodeID(1); id < 9; id++ {
		a, in := old.Member(id)
		b, out := now.Member(id)
		if in || out {
			c.Members = append(c.Members, raft.Member{
				ID: id, Old: max(a.Suffrage, raft.Learner), Suffrage: b.Suffrage, Target: b.Suffrage, Incarnation: 7,
			})
		}
	}
	return c
}

func TestUnlawful(t *testing.T) {
	three, other, two := raft.NewConfiguration(1, 2, 3), raft.NewConfiguration(1, 2, 4), raft.NewConfiguration(1, 2)
	learner, voter := raft.NewConfiguration(1, 2, 3), joint(three, raft.NewConfiguration(1, 2, 3, 4))
	learner.Members = append(learner.Members, raft.Member{ID: 4, Suffrage: raft.Learner, Target: raft.Voter})
	unknown := voter
	unknown.Members = append([]raft.Member(nil), voter.Members...)
	unknown.Members[3].Incarnation = 0
	demoted := joint(three, two)
	last := &demoted.Members[2]
	last.Suffrage, last.Target, last.Incarnation = raft.Learner, raft.Learner, 0
	for _, test := range []struct {
		name        string
		before, cfg raft.Configuration
		known, may  bool
	}{
		{"the same voters", three, three, true, true},
		{"another voter", three, other, true, false},
		{"one fewer", three, two, true, false},
		{"joint", three, joint(three, other), true, true},
		{"joint of others", three, joint(two, other), true, false},
		{"left when it is committed", joint(three, other), other, true, true},
		{"left before", joint(three, other), other, false, false},
		{"taken back", joint(three, other), three, false, true},
		{"left for others", joint(three, other), two, true, false},
		{"joint after joint", joint(three, other), joint(three, other), true, false},
		{"promoted", learner, voter, true, true},
		{"a first member's demotion taken back", demoted, three, false, true},
		{"promoted without a known data directory", learner, unknown, true, false},
	} {
		if why := transitionError(test.before, test.known, test.cfg, 1); (why == "") != test.may {
			t.Errorf("%s: %q", test.name, why)
		}
	}
}
