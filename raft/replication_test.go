package raft

import (
	"errors"
	"testing"
)

// TestLeaderContradictsTheSnapshot: a compacted entry cannot have had a later term than the snapshot.
func TestLeaderContradictsTheSnapshot(t *testing.T) {
	for _, m := range []AppendEntries{
		{PrevLogIndex: 4, PrevLogTerm: 3},
		{PrevLogIndex: 3, PrevLogTerm: 2, Entries: []Entry{{Index: 4, Term: 3}}},
	} {
		f := newFixture(t, func(_ *Config, s *LogState) { s.Applied = 4 })
		f.Compact(4)
		m.Term, m.LeaderID = 3, 2
		var violated *SafetyError
		f.want(errors.As(f.Receive(2, m), &violated), "a SafetyError for %s", describe(m))
	}
}

// TestStaleLoadIsNotApplied: entries from the disk are applied only if the log has them.
func TestStaleLoadIsNotApplied(t *testing.T) {
	f := newFixture(t, func(_ *Config, s *LogState) { s.Applied, s.Committed = 2, 3 })
	f.Loaded(f.Effects().Load[0], []Entry{{Index: 3, Term: 1}})
	f.want(len(f.Effects().Apply) == 0, "nothing to apply")
}
