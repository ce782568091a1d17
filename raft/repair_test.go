package raft

import "testing"

// TestRepairExtendsTheLog: a repair appends only to the log of a leaderless server that has asked for no votes, and
// only entries that follow its last one. It commits and acknowledges nothing.
func TestRepairExtendsTheLog(t *testing.T) {
	after := func(i Index, prev, last Term) Repair {
		es := []Entry{{Index: i + 1, Term: prev}, {Index: i + 2, Term: last}}
		return Repair{PrevLogIndex: i, PrevLogTerm: prev, Entries: es}
	}
	for _, test := range []struct {
		name    string
		prepare func(*fixture)
		m       Repair
		last    Index
		role    Role
	}{
		{"a follower", (*fixture).drain, after(4, 2, 3), 6, Follower},
		{"a pre-candidate", (*fixture).startPreVote, after(4, 2, 3), 6, Follower},
		{"a candidate", (*fixture).campaign, after(4, 2, 3), 4, Candidate},
		{"a leader", (*fixture).lead, after(5, 4, 4), 5, Leader},
		{"a follower with a leader", func(f *fixture) { f.follow() }, after(4, 2, 3), 4, Follower},
		{"a gap", (*fixture).drain, after(5, 2, 3), 4, Follower},
		{"an overlap", (*fixture).drain, after(3, 2, 3), 4, Follower},
		{"a last entry of a later term", (*fixture).drain, after(4, 3, 3), 4, Follower},
		{"a last entry of an earlier term", (*fixture).drain, after(4, 1, 3), 4, Follower},
		{"entries beyond the current term", (*fixture).drain, after(4, 2, 4), 4, Follower},
		{"no entries", (*fixture).drain, Repair{PrevLogIndex: 4, PrevLogTerm: 2}, 4, Follower},
	} {
		f := newFixture(t)
		test.prepare(f)
		f.drain()
		commit := f.commitIndex
		f.receive(3, test.m)
		f.want(f.log.last == test.last && f.role == test.role, "%s: a %v at %d", test.name, test.role, test.last)
		f.want(f.commitIndex == commit && len(f.out.Messages) == 0, "%s: no commit and no response", test.name)
	}
}

// TestRepairBoundsTheLostLog: only the leader of the lost log's term can say where it ended, and only to this run.
func TestRepairBoundsTheLostLog(t *testing.T) {
	for _, test := range []struct {
		m          Repair
		lost, want Index
	}{
		{Repair{Epoch: 7, LedTerm: 2, LedIndex: 6}, UnknownIndex, 6},
		{Repair{Epoch: 7, LedTerm: 2, LedIndex: 4}, UnknownIndex, 0},
		{Repair{Epoch: 7, LedTerm: 2, LedIndex: 4}, 6, 6},
		{Repair{Epoch: 7, LedTerm: 1, LedIndex: 4}, UnknownIndex, UnknownIndex},
		{Repair{Epoch: 7, LedTerm: 3, LedIndex: 4}, UnknownIndex, UnknownIndex},
		{Repair{Epoch: 6, LedTerm: 2, LedIndex: 4}, UnknownIndex, UnknownIndex},
		{Repair{Epoch: 8, LedTerm: 2, LedIndex: 4}, UnknownIndex, UnknownIndex},
		{Repair{LedTerm: 2, LedIndex: 4}, UnknownIndex, UnknownIndex},
		{Repair{Epoch: 7}, UnknownIndex, UnknownIndex},
	} {
		f := newFixture(t, lostUpTo(test.lost, 2))
		f.receive(2, test.m)
		f.want(f.lostLog.LastIndex == test.want, "position %d, not %d, after %+v", test.want,
			f.lostLog.LastIndex, test.m)
	}
	f := newFixture(t, lostUpTo(UnknownIndex, 2))
	for _, m := range []Repair{
		{LedTerm: 2}, {LedTerm: 2, LedIndex: UnknownIndex}, {Entries: []Entry{{Index: 2, Term: 1}}},
	} {
		f.want(f.Receive(2, m) != nil, "an error for %+v", m)
	}
}

// TestLed: a server reports the end of a term only while its log ends with the last entry that it appended as leader.
func TestLed(t *testing.T) {
	f := newFixture(t)
	check := func(term Term, last Index) {
		t.Helper()
		gotTerm, got := f.Led()
		f.want(gotTerm == term && got == last, "Led to be %s, not %s", at(last, term), at(got, gotTerm))
	}
	check(0, 0)
	for prev := Index(5); prev <= 6; prev++ { // the next leader replaces entry 6, or keeps it
		f = newFixture(t)
		f.lead()
		f.slow = true
		_, err := f.Propose(Proposal{})
		f.ok(err)
		f.drain()
		check(4, 6) // a follower may have the entry before the leader's disk has
		es := []Entry{{Index: prev + 1, Term: 5}}
		f.receive(2, AppendEntries{Term: 5, LeaderID: 2, PrevLogIndex: prev, PrevLogTerm: 4, Entries: es})
		check(0, 0)
	}

	// Its entries 5 and 6 are replaced, and a later leader brings back only the first.
	f = newFixture(t)
	f.elect()
	_, err := f.Propose(Proposal{})
	f.ok(err)
	for i, term := range []Term{5, 4} {
		es := []Entry{{Index: 5, Term: term}}
		f.receive(2, AppendEntries{Term: Term(5 + i), LeaderID: 2, PrevLogIndex: 4, PrevLogTerm: 2, Entries: es})
	}
	check(0, 0)
}
