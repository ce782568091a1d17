package raft

import "testing"

// TestReplaceWaits: a replacement changes the voters in one step, so no other change may be in progress, in this term
// or an earlier one.
func TestReplaceWaits(t *testing.T) {
	for name, prepare := range map[string]func(*fixture){
		"before the first commit of the term": (*fixture).elect,
		"during another replacement":          func(f *fixture) { f.lead(); f.ok(f.Replace(4, 44, true)) },
		"during an uncommitted change":        func(f *fixture) { f.lead(); f.changeTo(1, 2, 5) },
		"during a transfer":                   func(f *fixture) { f.lead(); f.ok(f.TransferLeadership(2)) },
		"in a committed joint configuration": func(f *fixture) {
			f.lead()
			f.changeTo(1, 2, 5)
			f.ackAll(f.log.last)
			f.ackFrom(2, f.log.last)
			f.ok(f.Receive(3, AppendEntriesReply{Term: 4, Success: true, MatchIndex: f.log.last}))
			f.want(f.Configuration().Joint() && f.commitIndex == f.log.last, "a committed joint configuration")
		},
	} {
		f := newFixture(t, fiveVoters, func(_ *Config, s *LogState) { s.Committed = 4 })
		prepare(f)
		last := f.log.last
		f.want(reasonOf(f.Replace(5, 55, true)) == ChangeBusy && f.log.last == last, "ChangeBusy %s", name)
	}
}

// TestReplace: the new directory inherits nothing from the old one but its target.
func TestReplace(t *testing.T) {
	f := newFixture(t, func(c *Config, _ *LogState) { c.Configuration.Forced = true })
	f.lead()
	f.want(reasonOf(f.Replace(9, 99, true)) == ChangeInvalid, "no replacement of a non-member")
	f.want(reasonOf(f.Replace(3, 0, true)) == ChangeInvalid, "no replacement without an incarnation")
	f.Unreachable(2)
	f.want(reasonOf(f.Replace(3, 33, true)) == ChangeUnreachable, "no replacement without the other voter")
	f.ackFrom(2, 5)

	before := f.Configuration()
	f.ok(f.Replace(3, 33, true))
	f.ok(f.Replace(3, 33, true))
	c := f.Configuration()
	f.want(f.log.last == 6 && c.Apart && !c.Forced, "one entry, of a change that is apart and not forced")
	f.want(c.Members[2] == Member{ID: 3, Incarnation: 33, Suffrage: Learner, Target: Voter}, "n3 to be a learner")
	f.want(before.IsVoter(3), "the previous configuration unchanged, because a truncation returns to it")
	f.ackFrom(2, 6)
	f.ackFrom(3, 5)
	f.want(f.log.last == 6, "no promotion before n3 has the entry that records it")
	f.ackFrom(3, 6)
	f.want(f.Configuration().Joint(), "a promotion")
}

// TestAwaitReplacement: the call ends a candidacy, but not a leadership.
func TestAwaitReplacement(t *testing.T) {
	for _, start := range []func(*fixture){(*fixture).startPreVote, (*fixture).campaign} {
		f := newFixture(t, unrecorded)
		start(f)
		f.AwaitReplacement()
		f.want(f.role == Follower && !f.TakesPart(), "a follower that takes no part")
	}
	f := newFixture(t, unrecorded)
	f.lead()
	f.AwaitReplacement()
	f.want(f.role == Leader, "the leader to stay")
}

// TestUnsafeRejoin: only with this setting does a leader overwrite a recorded incarnation, and only by a fresh report.
func TestUnsafeRejoin(t *testing.T) {
	for allowed, want := range map[bool]uint64{false: 3, true: 33} {
		f := newFixture(t, func(c *Config, _ *LogState) { c.UnsafeRejoin = allowed })
		f.lead()
		f.Introduce(3, 33)
		f.drain()
		f.want(f.Configuration().Members[2].Incarnation == want, "incarnation %d", want)
	}
	f := newFixture(t, unsafeRejoin)
	f.Introduce(3, 3)
	c := withIncarnations(NewConfiguration(1, 2, 3))
	c.Members[2].Incarnation = 33
	f.follow(configurationEntry(5, 3, c))
	f.lead()
	f.want(f.Configuration().Index == 5, "no entry for the outdated report")
}

// TestForwardOfAReplacedDirectory: the old directory has retransmitted a proposal, which was queued during Replace.
func TestForwardOfAReplacedDirectory(t *testing.T) {
	f := newFixture(t)
	f.lead()
	f.Introduce(3, 30)
	f.drain()
	f.ackAll(f.log.last)
	m := ForwardProposals{Term: f.Term(), Stream: 1, Seq: 1, Commands: [][]byte{[]byte("x")}}
	f.receive(3, m)
	f.ok(f.Replace(3, 33, true))
	last := f.log.last
	f.receive(3, m)
	f.want(f.log.last == last, "no duplicate")
	f.ok(f.Receive(3, AppendEntriesReply{Term: f.Term(), ReadSeq: f.reads.round}))
	f.receive(3, m)
	f.want(f.log.last == last+1, "the proposal of the new directory")
}
