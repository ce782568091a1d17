package raft

import (
	"slices"
	"testing"
)

// TestVoteByLostLog: a member that has lost its log votes as if it still had it. Rejecting the pre-vote is not enough,
// because the candidate may have won that before the loss, or skip it after a leadership transfer.
func TestVoteByLostLog(t *testing.T) {
	for last, want := range map[Index]bool{4: false, 5: true} {
		members := NewConfiguration(1, 2, 3)
		r, err := New(Config{ID: 1, Configuration: members, Rand: &fixedRand{}}, LogState{
			HardState: HardState{CurrentTerm: 1}, First: 1, Former: Former{LastIndex: 5, LastTerm: 1, Members: members},
		})
		if err != nil {
			t.Fatal(err)
		}
		sent := received(t, r, 2, RequestVote{Term: 2, CandidateID: 2, LastLogIndex: last, LastLogTerm: 1})
		granted := slices.ContainsFunc(sent, func(e Envelope) bool {
			reply, _ := e.Message.(RequestVoteReply)
			return reply.VoteGranted
		})
		if granted != want {
			t.Errorf("it had 5 entries, and the candidate has %d: granted %v, want %v", last, granted, want)
		}
	}
}
