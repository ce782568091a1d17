package raft

import "testing"

// TestTooLateForAVote: a server that knows that the cluster is bootstrapped denies its vote to a candidate with an
// empty log. Rejecting the pre-vote is not enough, because servers that do not know yet may have granted theirs. With
// one more vote, servers that have lost their disks would bootstrap the cluster again. The rejection gives the reason,
// even when the voter hears from a leader and ignores other candidates.
func TestTooLateForAVote(t *testing.T) {
	for _, test := range []struct{ pre, led bool }{{true, false}, {false, false}, {true, true}, {false, true}} {
		r := follower(t, Config{})
		received(t, r, 2, AppendEntries{Term: 1, LeaderID: 2, LeaderCommit: 1})
		if !test.led {
			r.Unreachable(2)
		}
		reported := false
		for _, m := range received(t, r, 3, RequestVote{Term: 2, CandidateID: 3, PreVote: test.pre}) {
			if reply, ok := m.Message.(RequestVoteReply); ok {
				reported = reply.Founded && !reply.VoteGranted
			}
		}
		if !reported {
			t.Errorf("pre-vote %v, while it hears a leader %v: the reply does not report the bootstrap",
				test.pre, test.led)
		}
	}
}

// TestFoundedEndsACandidacy: a candidate with an empty log learns that the cluster is bootstrapped. It becomes a
// follower and never campaigns again. Otherwise votes in flight would make it the leader of a second cluster.
func TestFoundedEndsACandidacy(t *testing.T) {
	for _, pre := range []bool{true, false} {
		r := follower(t, Config{})
		for r.role != PreCandidate {
			r.Tick()
		}
		if !pre {
			received(t, r, 2, RequestVoteReply{Term: 1, PreVote: true, VoteGranted: true})
		}
		// The reply is of this term: a later one would end the candidacy, too.
		received(t, r, 2, RequestVoteReply{Term: r.Term(), PreVote: pre, Founded: true})
		received(t, r, 3, RequestVoteReply{Term: 1, PreVote: pre, VoteGranted: true})
		if r.role != Follower {
			t.Errorf("pre-vote %v: it goes on, and is a %v", pre, r.role)
		}
		for range 100 {
			if r.Tick(); r.role != Follower {
				t.Fatalf("pre-vote %v: it stands again, as a %v", pre, r.role)
			}
		}
	}
}

// TestBootstrapIsNotForgotten: a leader that knows of no commit yet does not undo what an earlier one has reported.
func TestBootstrapIsNotForgotten(t *testing.T) {
	f := newFixture(t, emptyLog)
	f.receive(2, AppendEntries{Term: 3, LeaderID: 2, LeaderCommit: 4})
	f.receive(2, AppendEntries{Term: 4, LeaderID: 2})
	f.receive(3, RequestVote{Term: 5, CandidateID: 3, Transfer: true})
	f.want(f.votedFor == 0, "no vote for an empty log")
}

// TestMemberIsNotReportedAsRemoved: not even if its addition or its removal is still uncommitted.
func TestMemberIsNotReportedAsRemoved(t *testing.T) {
	f := newFixture(t)
	f.receive(2, AppendEntries{Term: 3, LeaderID: 2, PrevLogIndex: 4, PrevLogTerm: 2, LeaderCommit: 5, Entries: []Entry{
		configurationEntry(5, 3, withIncarnations(NewConfiguration(1, 2, 3), 4)),
		configurationEntry(6, 3, withIncarnations(NewConfiguration(1, 2, 3), 5)),
	}})
	for id, want := range map[NodeID]Index{3: 0, 4: 0, 5: 0, 6: 5} {
		f.receive(id, RequestVote{Term: 4, CandidateID: id, PreVote: true})
		f.want(lastSent[RequestVoteReply](f).Stranger == want, "Stranger %d for n%d", want, id)
	}
}
