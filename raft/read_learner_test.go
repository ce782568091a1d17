package raft

import "testing"

// TestReadRoundsSkipLearners, which still get the rounds that they must echo.
func TestReadRoundsSkipLearners(t *testing.T) {
	c := newCluster(3, Config{ElectionTicks: 10})
	learner := &c.config.Configuration.Members[2]
	learner.Suffrage, learner.Target = Learner, Learner
	for _, s := range c.servers {
		c.start(s)
	}
	leader := c.server(1)
	deliverAll := func() {
		for c.settle(leader); len(c.network) > 0; {
			c.deliver(c.network[0])
		}
	}
	r := leader.raft
	for range 50 {
		r.Tick()
		deliverAll()
	}
	if err := c.read(leader, 1, false); err != nil {
		t.Fatal(err)
	}
	deliverAll()
	if voter, learner := r.peer(2).readSeq, r.peer(3).readSeq; voter != r.reads.round || learner == voter {
		t.Errorf("of round %d, the voter has echoed %d, and the learner %d", r.reads.round, voter, learner)
	}
	r.startRoundForAll()
	deliverAll()
	if got := r.peer(3).readSeq; got != r.reads.round {
		t.Errorf("the learner has echoed round %d, want %d", got, r.reads.round)
	}
}
