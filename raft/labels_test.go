package raft

import (
	"strings"
	"testing"
)

// TestLabelsAreReplicated: both those of a change and Config.Labels.
func TestLabelsAreReplicated(t *testing.T) {
	c := newCluster(3, Config{ElectionTicks: 10, HeartbeatTicks: 1, Labels: []Member{{ID: 2, Name: "b"}}})
	for _, s := range c.servers {
		c.start(s)
	}
	l := c.server(1)
	run := func() {
		for range 30 {
			l.raft.Tick()
			c.settle(l)
			for len(c.network) > 0 {
				c.deliver(c.network[0])
			}
		}
	}
	run()
	change := Change{ID: 1, Members: NewConfiguration(1, 2, 3).WithLabels([]Member{{ID: 1, Data: "a"}}).Members}
	if err := c.change(l, change); err != nil {
		t.Fatal(err)
	}
	run()
	if got := c.server(3).raft.Configuration().Members; got[0].Data != "a" || got[1].Name != "b" {
		t.Errorf("got %+v", got)
	}
}

// TestLabelsNeedOnlyAQuorum: n3 never responds to this leader.
func TestLabelsNeedOnlyAQuorum(t *testing.T) {
	f := newFixture(t, func(c *Config, _ *LogState) { c.Labels = []Member{{ID: 3, Name: "c"}} })
	f.campaign()
	f.receive(2, RequestVoteReply{Term: f.Term(), VoteGranted: true})
	f.ackFrom(2, f.log.last)
	f.want(f.Configuration().labeled(), "labels after the first commit")
}

// TestLabelsFitASnapshotHeader: the bound on a configuration is exact.
func TestLabelsFitASnapshotHeader(t *testing.T) {
	var c Configuration
	for id := range NodeID(MembersMax) {
		c.Members = append(c.Members,
			Member{ID: id + 1, Suffrage: Voter, Target: Voter, Address: strings.Repeat("a", AddressBytesMax)})
	}
	for i := 0; c.validate() == nil; i++ {
		c.Members[i%MembersMax].Data += "d"
	}
	if n := len(AppendConfiguration(nil, c)); n != 32<<10+1 {
		t.Errorf("the smallest rejected configuration has %d bytes", n)
	}
}

// TestLabelsWaitLikeAChange: they are recorded after the first commit of the term, and not in a joint configuration.
func TestLabelsWaitLikeAChange(t *testing.T) {
	labels := []Member{{ID: 1, Name: "a"}}
	f := newFixture(t, func(c *Config, _ *LogState) { c.Labels = labels })
	f.elect()
	f.want(!f.Configuration().labeled(), "no labels before the first commit")
	f.ackAll(5)
	f.want(f.Configuration().labeled(), "labels after the first commit")

	f = newFixture(t)
	f.lead()
	f.changeTo(1, 2)
	f.ackAll(f.log.last)
	f.config.Labels = labels
	f.drain()
	f.want(f.Configuration().Joint() && !f.Configuration().labeled(), "a joint configuration without labels")
}

func TestSetNames(t *testing.T) {
	named := []Member{{ID: 2, Name: "b"}}
	f := newFixture(t)
	f.want(f.SetNames(f.Configuration().Index, named) != nil, "an error on a follower")
	f.elect()
	f.want(f.SetNames(f.Configuration().Index, named) != nil, "an error before the first commit")
	f.ackAll(f.log.last)
	before := f.Configuration()
	f.want(f.SetNames(before.Index, named) == nil && f.Configuration().Members[1].Name == "b", "the name")
	f.want(f.Configuration().Change == before.Change, "the same change")
	f.want(f.SetNames(before.Index, nil) != nil, "an error for an outdated configuration")
	twice := []Member{{ID: 1, Name: "b"}, {ID: 2, Name: "b"}}
	f.want(f.SetNames(f.Configuration().Index, twice) != nil, "an error for a duplicate")
	f.want(f.SetNames(f.Configuration().Index, nil) == nil && !f.Configuration().labeled(), "no names")

	f = newFixture(t)
	f.lead()
	f.changeTo(1, 2)
	f.ackAll(f.log.last)
	f.want(f.Configuration().Joint() && f.SetNames(f.Configuration().Index, named) != nil, "an error while joint")
}
