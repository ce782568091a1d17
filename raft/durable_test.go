package raft

import "testing"

// TestTruncationMakesNothingDurable: entries before the truncation still wait for their own save.
func TestTruncationMakesNothingDurable(t *testing.T) {
	f := newFixture(t)
	f.slow = true
	f.follow(Entry{Index: 5, Term: 2})
	es := []Entry{{Index: 6, Term: 2}, {Index: 7, Term: 3}}
	f.ok(f.Receive(2, AppendEntries{Term: 3, LeaderID: 2, PrevLogIndex: 5, PrevLogTerm: 2, Entries: es}))
	es = []Entry{{Index: 7, Term: 4}}
	f.ok(f.Receive(3, AppendEntries{Term: 4, LeaderID: 3, PrevLogIndex: 6, PrevLogTerm: 2, Entries: es}))
	f.want(len(f.Effects().Save.Entries) == 2, "a save of entries 6 and 7")
	f.want(f.disk.index == 4, "no new durable entry")
	f.Persisted(1)
	f.want(f.disk.index == 5, "the first save to cover only entry 5")
}
