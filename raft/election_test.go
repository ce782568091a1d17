package raft

import "testing"

// TestWhoMayVoteAndCampaign tries each restriction at every place that enforces it: the pre-vote, the vote, the vote
// for a transfer, the election timeout and TimeoutNow.
func TestWhoMayVoteAndCampaign(t *testing.T) {
	wasRemoved := func(_ *Config, s *LogState) { s.Former.Members = NewConfiguration(2, 3) }
	noMembers := func(_ *Config, s *LogState) { s.Former.Members = Configuration{} }
	joins := func(c *Config, _ *LogState) { c.Configuration = Configuration{} }
	anonymous := func(c *Config, _ *LogState) { c.Incarnation = 0 }
	learner := func(c *Config, _ *LogState) {
		c.Configuration.Members[0].Suffrage, c.Configuration.Members[0].Target = Learner, Learner
	}
	lost, unknown := lostUpTo(6, 2), lostUpTo(UnknownIndex, 2)
	for _, test := range []struct {
		name             string
		settings         []setting
		prepare          func(*fixture)
		candidate        entryID // the end of its log
		votes, campaigns bool
	}{
		{"an equal log", nil, nil, entryID{4, 2}, true, true},
		{"a shorter log", nil, nil, entryID{3, 2}, false, true},
		{"an older log", nil, nil, entryID{9, 1}, false, true},
		{"equal to the lost log", []setting{lost}, nil, entryID{6, 2}, true, false},
		{"newer than the lost log", []setting{lost}, nil, entryID{5, 3}, true, false},
		{"shorter than the lost log", []setting{lost}, nil, entryID{5, 2}, false, false},
		{"older than the lost log", []setting{lostUpTo(3, 3)}, nil, entryID{9, 2}, false, false},
		{"a lost log with an unknown end", []setting{unknown}, nil, entryID{9, 2}, false, false},
		{"a lost log without members", []setting{lost, noMembers}, nil, entryID{5, 2}, false, false},
		{"a lost log and UnsafeRejoin", []setting{lost, unsafeRejoin}, nil, entryID{5, 2}, false, false},
		{"a member by the lost log", []setting{lost, joins}, nil, entryID{6, 2}, true, false},
		{"removed by the lost log", []setting{lost, wasRemoved, anonymous}, nil, entryID{6, 2}, false, false},
		{"replaced by the lost log", []setting{lost, otherDirectory}, nil, entryID{6, 2}, false, false},
		{"a learner", []setting{learner}, nil, entryID{4, 2}, true, false},
		{"not yet a member", []setting{joins}, nil, entryID{4, 2}, false, false},
		{"another directory", []setting{otherDirectory}, nil, entryID{4, 2}, false, false},
		{"UnsafeRejoin", []setting{otherDirectory, unsafeRejoin}, nil, entryID{4, 2}, true, false},
		{"an initial member", []setting{unrecorded}, nil, entryID{4, 2}, true, true},
		{"a replacement", []setting{unrecorded}, (*fixture).AwaitReplacement, entryID{4, 2}, false, false},
	} {
		start := func() *fixture {
			f := newFixture(t, test.settings...)
			if test.prepare != nil {
				test.prepare(f)
			}
			return f
		}
		for _, m := range []RequestVote{{PreVote: true}, {}, {Transfer: true}} {
			m.Term, m.CandidateID, m.LastLogIndex, m.LastLogTerm = 4, 3, test.candidate.index, test.candidate.term
			f := start()
			f.receive(3, m)
			f.want(lastSent[RequestVoteReply](f).VoteGranted == test.votes, "%s: %v for %+v", test.name, test.votes, m)
		}
		f := start()
		f.tick(20)
		f.receive(2, RequestVoteReply{Term: 4, PreVote: true, VoteGranted: true})
		f.receive(3, RequestVoteReply{Term: 4, PreVote: true, VoteGranted: true})
		f.want((f.role == Candidate) == test.campaigns, "%s: campaigns by timeout %v", test.name, test.campaigns)
		f = start()
		f.follow()
		f.receive(2, TimeoutNow{Term: 3, LastLogIndex: 4})
		f.want((f.role == Candidate) == test.campaigns, "%s: campaigns by transfer %v", test.name, test.campaigns)
	}
}

// TestReplacementDoesNotBootstrap: it neither leads first nor supports the first leader.
func TestReplacementDoesNotBootstrap(t *testing.T) {
	for _, first := range []NodeID{1, 2} {
		f := newFixture(t, unrecorded, func(c *Config, s *LogState) { c.FirstLeader, *s = first, LogState{First: 1} })
		f.AwaitReplacement()
		f.drain()
		f.want(len(f.out.Messages) == 0, "no message with n%d as the first leader", first)
	}
}

// TestPreVoteIsNoVote: a candidate counts no pre-vote, and a pre-candidate no vote, of whatever term.
func TestPreVoteIsNoVote(t *testing.T) {
	f := newFixture(t)
	f.campaign()
	f.receive(2, RequestVoteReply{Term: 4, PreVote: true, VoteGranted: true})
	f.receive(2, RequestVoteReply{Term: 5, PreVote: true, VoteGranted: true})
	f.want(f.role == Candidate, "a candidate")
	f.startPreVote()
	f.receive(2, RequestVoteReply{Term: 4, VoteGranted: true})
	f.want(f.role == PreCandidate, "a pre-candidate")
}

// TestLaterTermDeposesTheLeader: every handler applies the rule of §3.3.
func TestLaterTermDeposesTheLeader(t *testing.T) {
	snapshot := newFixture(t).snapshotAt(9, 5)
	snapshot.Term = 5
	for _, m := range []Message{
		RequestVote{Term: 5, CandidateID: 2, Transfer: true}, RequestVoteReply{Term: 5}, TimeoutNow{Term: 5},
		AppendEntries{Term: 5, LeaderID: 2}, AppendEntriesReply{Term: 5}, snapshot, Awake{Term: 5},
		ForwardProposals{Term: 5}, ForwardChange{Term: 5, Change: Change{ID: 1}}, ForwardChangeReply{Term: 5},
		ReadIndex{Term: 5}, ReadIndexReply{Term: 5},
	} {
		f := newFixture(t)
		f.lead()
		f.receive(2, m)
		f.want(f.role == Follower && f.disk.term == HardState{CurrentTerm: 5}, "a follower in term 5 after %T", m)
	}
}

// TestRequestsNeedTheLeaderOfTheirTerm: neither a follower nor the leader of a later term serves a forwarded request.
func TestRequestsNeedTheLeaderOfTheirTerm(t *testing.T) {
	for _, m := range []Message{
		ForwardProposals{Term: 4, Stream: 1, Seq: 1, Commands: [][]byte{nil}}, ReadIndex{Term: 4, Seq: 1},
		ForwardChange{Term: 4, Change: Change{ID: 1, Members: voters(1, 2), Force: true}},
	} {
		for _, next := range []func(*fixture){(*fixture).lead, func(f *fixture) { f.becomeFollower(0) }} {
			f := newFixture(t)
			f.lead()
			next(f)
			last := f.log.last
			f.receive(2, m)
			f.want(f.log.last == last && lastSent[ReadIndexReply](f).Term == 0, "%T not to be served", m)
		}
	}
}

// TestNoResponseBeforeTheTermIsDurable: every response waits for the save of the term that it carries.
func TestNoResponseBeforeTheTermIsDurable(t *testing.T) {
	for _, m := range []Message{
		RequestVote{Term: 4, CandidateID: 2}, RequestVote{Term: 4, CandidateID: 2, PreVote: true},
		RequestVote{Term: 4, CandidateID: 2, LastLogIndex: 4, LastLogTerm: 2},
		AppendEntries{Term: 3, LeaderID: 2}, AppendEntries{Term: 4, LeaderID: 2},
		AppendEntries{Term: 4, LeaderID: 2, PrevLogIndex: 9, PrevLogTerm: 4}, newFixture(t).snapshotAt(9, 3),
		ForwardProposals{Term: 4, Stream: 1, Seq: 1}, ForwardChange{Term: 4, Change: Change{ID: 1}},
	} {
		f := newFixture(t)
		f.slow = true
		f.receive(3, Awake{Term: 4})
		f.receive(2, m)
		f.want(len(f.out.Messages) == 0, "no response to %s before the save", describe(m))
		f.Persisted(f.disk.seq)
		f.drain()
		f.want(len(f.out.Messages) == 1, "a response to %s after the save", describe(m))
	}
}

// TestStaleMessagesOfTheSameLeader: a follower ignores what its leader has sent in an earlier term.
func TestStaleMessagesOfTheSameLeader(t *testing.T) {
	f := newFixture(t)
	f.follow()
	f.ok(f.ReadIndex(1))
	_, err := f.Propose(Proposal{ID: 1})
	f.ok(err)
	f.drain()
	for _, m := range []Message{
		ReadIndexReply{Term: 2, Seq: f.reads.lastSeq, Index: 1}, TimeoutNow{Term: 2, LastLogIndex: 4},
		ForwardReply{Term: 2, Stream: f.forwards.stream, Reason: RefusedNotLeader},
		ForwardReply{Term: 3, Stream: f.forwards.stream - 1, Reason: RefusedOverloaded},
	} {
		f.receive(2, m)
		f.want(f.role == Follower && len(f.out.Reads)+len(f.out.Refused) == 0, "no effect of %s", describe(m))
	}
}

// TestFirstLeaderOnlyAtBootstrap: after a restart it waits like the others, because it may have made a promise.
func TestFirstLeaderOnlyAtBootstrap(t *testing.T) {
	for _, first := range []NodeID{1, 2} {
		f := newFixture(t, func(c *Config, _ *LogState) { c.FirstLeader = first })
		f.drain()
		f.want(len(f.out.Messages) == 0, "no message with n%d as the first leader", first)
	}
}
