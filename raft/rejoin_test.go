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

// TestLostLogPositionIsKeptUntilReached tries every way in which a log can grow.
func TestLostLogPositionIsKeptUntilReached(t *testing.T) {
	for lost, behind := range map[entryID]bool{{5, 2}: false, {9, 1}: false, {6, 2}: true, {3, 3}: true} {
		e := Entry{Index: 5, Term: 2}
		for _, m := range []Message{
			AppendEntries{Term: 3, LeaderID: 2, PrevLogIndex: 4, PrevLogTerm: 2, Entries: []Entry{e}, LeaderCommit: 5},
			Repair{PrevLogIndex: 4, PrevLogTerm: 2, Entries: []Entry{e}}, newFixture(t).snapshotAt(5, 2),
		} {
			f := newFixture(t, lostUpTo(lost.index, lost.term))
			f.receive(2, m)
			f.want(f.LacksFormer() == behind, "behind %v after %T: %v", lost, m, behind)
		}
		var state LogState
		f := newFixture(t, lostUpTo(lost.index, lost.term), func(_ *Config, s *LogState) { s.Last = 5; state = *s })
		f.want(f.LacksFormer() == behind && state.IsOutgrown() != behind, "behind %v at the start: %v", lost, behind)
	}

	f := newFixture(t, lostUpTo(6, 2))
	f.receive(2, AppendEntries{
		Term: 4, LeaderID: 2, PrevLogIndex: 2, PrevLogTerm: 1, Entries: []Entry{{Index: 3, Term: 1}},
	})
	f.want(f.LacksFormer(), "the position to outlast a new term and a truncation")
}

// TestLostLogAsksItsMembers: a server without a log asks the members of the lost one, whose group may be quiesced.
func TestLostLogAsksItsMembers(t *testing.T) {
	f := newFixture(t, emptyLog, lostUpTo(6, 2), func(c *Config, _ *LogState) { c.Configuration = Configuration{} })
	f.tick(10)
	f.want(lastSent[RequestVote](f).PreVote && f.role == Follower, "a query")
}

// TestRemovalReportAfterALoss: a server does not accept a removal that its lost log may have undone.
func TestRemovalReportAfterALoss(t *testing.T) {
	for removal, want := range map[Index]NodeID{6: 0, 7: 2} {
		f := newFixture(t, lostUpTo(6, 2))
		f.receive(2, RequestVoteReply{Term: 3, PreVote: true, Stranger: removal})
		f.want(f.out.Stranger == want, "Stranger %d for a removal at %d", want, removal)
	}
	f := newFixture(t, emptyLog, lostUpTo(6, 2))
	f.receive(2, RequestVoteReply{Term: 3, PreVote: true, Stranger: 7})
	f.want(f.out.Stranger == 0, "a server that rejoins to wait for its addition")
}

// TestLossNeedsALaterRejection: only a rejection that was sent after the acknowledgement proves a loss.
func TestLossNeedsALaterRejection(t *testing.T) {
	f := newFixture(t)
	f.elect()
	reject := func(prev Index, round uint64, match Index) {
		t.Helper()
		f.receive(2, AppendEntriesReply{Term: 4, PrevLogIndex: prev, ConflictIndex: 1, ReadSeq: round})
		f.want(f.peer(2).matchIndex == match, "n2 at %d", match)
	}
	reject(4, 0, 4)
	reject(4, 0, 4)
	reject(0, 1, 4)
	f.ackFrom(2, 5)
	reject(5, 1, 5)
	reject(5, 2, 0)
	f.receive(2, AppendEntriesReply{Term: 4, Success: true, MatchIndex: 5, ReadSeq: 1})
	f.want(f.peer(2).matchIndex == 0, "an acknowledgement from before the loss not to count")
}

// TestDurableCommit: the entry is both committed and on disk.
func TestDurableCommit(t *testing.T) {
	f := newFixture(t)
	f.slow = true
	f.follow(Entry{Index: 5, Term: 3})
	for _, commit := range []Index{3, 5} {
		f.receive(2, AppendEntries{Term: 3, LeaderID: 2, PrevLogIndex: 5, PrevLogTerm: 3, LeaderCommit: commit})
		i, term := f.DurableCommit()
		f.want(i == min(commit, 4) && term == 2, "entry %d, not %s", min(commit, 4), at(i, term))
	}
}

// TestStartWithALostTerm: the stored term cannot be older than the lost log.
func TestStartWithALostTerm(t *testing.T) {
	state := LogState{First: 1, HardState: HardState{CurrentTerm: 1}, Former: Former{LastIndex: 4, LastTerm: 2}}
	if state.validate() == nil {
		t.Error("the state is accepted")
	}
}
