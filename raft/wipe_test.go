package raft

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/host/admission"
)

// These tests play the counterexamples of internal/dev/models/incarnations.pml.

// trio is a new cluster of three. A message waits until the test connects its two ends.
type trio struct {
	t     *testing.T
	start []setting
	n     [4]*fixture // by ID
}

// eachStart runs a test on a cluster that starts empty, and on one that starts from a restored snapshot.
func eachStart(t *testing.T, test func(*trio)) {
	for name, state := range map[string]LogState{
		"empty":    {First: 1},
		"restored": {HardState: HardState{CurrentTerm: 1}, First: 2, Last: 1, BaseTerm: 1, Applied: 1},
	} {
		t.Run(name, func(t *testing.T) {
			c := &trio{t: t, start: []setting{unrecorded, func(_ *Config, s *LogState) { *s = state }}}
			for id := NodeID(1); id <= 3; id++ {
				c.create(id, uint64(id))
			}
			test(c)
		})
	}
}

func (c *trio) create(id NodeID, incarnation uint64) {
	identify := func(c *Config, _ *LogState) { c.ID, c.Incarnation = id, incarnation }
	c.n[id] = newFixture(c.t, append(c.start, identify)...)
}

// wipe starts a member as it did the first time, on a new data directory.
func (c *trio) wipe(id NodeID) { c.create(id, uint64(id)+secondDirectory) }

// hostRejects reports whether the host of r rejects a peer's data directory.
func hostRejects(r *Raft, peer NodeID, incarnation uint64) bool {
	m, _ := r.lastKnownConfiguration().Member(peer)
	return admission.Rejects(m.Incarnation, incarnation, r.TakesPart())
}

// send delivers the pending messages from one member to another, if their hosts admit each other. The receiver's
// effects stay pending.
func (c *trio) send(from, to NodeID) {
	a, b := c.n[from], c.n[to]
	a.drain()
	pending := a.out.Messages
	a.out.Messages = nil
	admitted := !hostRejects(a.Raft, to, b.config.Incarnation) && !hostRejects(b.Raft, from, a.config.Incarnation)
	for _, e := range pending {
		if e.To != to {
			a.out.Messages = append(a.out.Messages, e)
		} else if admitted {
			b.Introduce(from, a.config.Incarnation)
			b.ok(b.Receive(from, e.Message))
		}
	}
}

// exchange lets two members communicate until they are idle, or until done is true.
func (c *trio) exchange(a, b NodeID, done func() bool) {
	for i := 0; i < 20 && (done == nil || !done()); i++ {
		c.send(a, b)
		a, b = b, a
	}
}

// elects reports whether a voter elects the candidate, once both have lost their leader.
func (c *trio) elects(candidate, voter NodeID) bool {
	f := c.n[candidate]
	leads := func() bool { return f.role == Leader }
	for _, id := range []NodeID{candidate, voter} {
		c.n[id].drain()
		c.n[id].becomeFollower(0)
		c.n[id].out.Messages = nil
	}
	for i := 0; i < 2 && !leads(); i++ { // the first attempt may only reveal the voter's term
		f.onElectionTimeout()
		c.exchange(candidate, voter, leads)
	}
	return leads()
}

// commits reports whether a leader commits a write with one follower.
func (c *trio) commits(leader, follower NodeID) bool {
	f := c.n[leader]
	_, err := f.Propose(Proposal{Data: []byte("x")})
	f.ok(err)
	write := f.log.last
	f.peer(follower).heartbeat()
	c.exchange(leader, follower, nil)
	return f.commitIndex >= write
}

// serve elects a leader, which commits a write with its voter.
func (c *trio) serve(leader, voter NodeID) {
	c.t.Helper()
	if !c.elects(leader, voter) || !c.commits(leader, voter) {
		c.t.Fatalf("n%d and n%d do not serve: %v", leader, voter, c.n[leader].Status())
	}
}

// wantNoLeader checks that n2 and n3, which lack the last write, elect neither of them.
func (c *trio) wantNoLeader() {
	c.t.Helper()
	if c.elects(3, 2) || c.elects(2, 3) {
		c.t.Fatalf("a write is lost: %v; %v", c.n[2].Status(), c.n[3].Status())
	}
}

// replace wipes n2, and makes n1 replace it.
func (c *trio) replace() {
	c.wipe(2)
	c.n[2].AwaitReplacement()
	c.n[1].out.Messages = nil
	c.n[1].ok(c.n[1].Replace(2, 2+secondDirectory, true))
}

// TestLateMemberStandsIn: n3 first starts after the leader or its follower has died.
func TestLateMemberStandsIn(t *testing.T) {
	for _, survivor := range []NodeID{1, 2} {
		eachStart(t, func(c *trio) {
			c.serve(1, 2)
			c.serve(survivor, 3)
		})
	}
}

// TestWipeAfterTheFirstRequest: n3 has received only the leader's first request, from before any commit. The write was
// proposed in the same step as the election.
func TestWipeAfterTheFirstRequest(t *testing.T) {
	eachStart(t, func(c *trio) {
		c.serve(1, 2)
		c.send(1, 3)
		c.wipe(2)
		c.wantNoLeader()
		c.serve(1, 3)
	})
}

// TestWipeAfterAHeartbeat: n2 was late, so n3 has no record of it. But n3 has heard of a commit beyond its log.
func TestWipeAfterAHeartbeat(t *testing.T) {
	for _, voter := range []NodeID{3, 2} { // with n2, it is n3 that is late, and has no entry
		eachStart(t, func(c *trio) {
			c.serve(1, voter)
			leader := c.n[1]
			leader.want(c.commits(1, 2), "a commit")
			c.n[3].receive(1, AppendEntries{Term: leader.Term(), LeaderID: 1, LeaderCommit: leader.commitIndex})
			c.wipe(2)
			c.wantNoLeader()
			c.serve(1, 3)
		})
	}
}

// TestWipeThatLosesAWrite shows what docs/guarantees.md excludes: n3 has heard from no leader since n2 first started.
// To n2 and n3, that is a start with a late member.
func TestWipeThatLosesAWrite(t *testing.T) {
	for _, voter := range []NodeID{3, 2} {
		eachStart(t, func(c *trio) {
			c.serve(1, voter)
			c.n[1].want(c.commits(1, 2), "a commit")
			c.wipe(2)
			c.serve(3, 2)
		})
	}
}

// TestRejectedMemberElectsNobody: n3 knows nothing, but n1 has rejected n2.
func TestRejectedMemberElectsNobody(t *testing.T) {
	eachStart(t, func(c *trio) {
		c.serve(1, 2)
		c.wipe(2)
		c.n[2].AwaitReplacement()
		c.wantNoLeader()
	})
}

// TestHalfCaughtUpReplacementElectsNobody: the log of n2 ends with a configuration in which its lost directory votes.
func TestHalfCaughtUpReplacementElectsNobody(t *testing.T) {
	eachStart(t, func(c *trio) {
		c.serve(1, 2)
		c.n[1].ackFrom(3, 0) // it responds, but has no entry
		c.replace()
		c.exchange(1, 2, func() bool { return c.n[2].Configuration().Index > 0 })
		c.n[2].want(c.n[2].Configuration().IsVoter(2), "the first configuration")
		c.n[2].reportedCommit = 0 // as after a restart
		c.wantNoLeader()
	})
}

// TestDeposedLeaderReplaces: n2 has forgotten that it elected n3. So n1 must commit nothing with it.
func TestDeposedLeaderReplaces(t *testing.T) {
	eachStart(t, func(c *trio) {
		c.serve(1, 2)
		c.n[1].want(c.commits(1, 3), "a commit")
		c.serve(3, 2)
		c.replace()
		c.n[1].want(!c.commits(1, 2), "no commit")
		c.n[1].want(!c.n[1].Configuration().IsVoter(2), "no promotion")
		c.n[2].want(c.n[2].log.last == c.n[1].log.last, "n2 to catch up")
	})
}

// TestRecordDisplacesNoCommand: a leader accepts one command of any size, also while its first record is uncommitted.
func TestRecordDisplacesNoCommand(t *testing.T) {
	eachStart(t, func(c *trio) {
		if !c.elects(1, 2) {
			c.t.Fatal("there is no leader")
		}
		c.n[1].LimitUncommitted(1)
		for _, want := range []error{nil, ErrOverloaded} {
			if _, err := c.n[1].Propose(Proposal{Data: []byte("command")}); err != want {
				c.t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}
