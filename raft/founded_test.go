package raft

import "testing"

// TestTooLateForAVote: a server that knows that the cluster has begun gives no vote to a server with an empty log.
// To reject the pre-vote is not enough: other servers that had not heard of it yet may have granted theirs. With
// one vote more, servers that have lost their disks would bootstrap the cluster anew. The rejection says why, even when
// the voter hears a leader and responds to no other candidate.
func TestTooLateForAVote(t *testing.T) {
	for _, test := range []struct{ pre, led bool }{{true, false}, {false, false}, {true, true}, {false, true}} {
		r := follower(t, Config{})
		received(t, r, 2, AppendEntries{Term: 1, LeaderID: 2, LeaderCommit: 1})
		if !test.led {
			r.Unreachable(2)
		}
		told := false
		for _, m := range received(t, r, 3, RequestVote{Term: 2, CandidateID: 3, PreVote: test.pre}) {
			if reply, ok := m.Message.(RequestVoteReply); ok {
				told = reply.Founded && !reply.VoteGranted
			}
		}
		if !told {
			t.Errorf("pre-vote %v, while it hears a leader %v: it does not say that the cluster has begun",
				test.pre, test.led)
		}
	}
}

// TestFoundedEndsACandidacy: a candidate with an empty log hears that the cluster has begun. It ends its candidacy
// and never stands again. Votes that are still in flight would make it the leader of a second cluster.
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
