package revert

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

func TestKnownCommitContradicts(t *testing.T) {
	k := knownCommit{
		datadir.Commit{Index: 5, Term: 2, KnownIn: 4},
		&raft.LogState{First: 1, Last: 6, Runs: []raft.TermRun{{First: 1, Term: 2}}},
	}
	for name, c := range map[string]struct {
		raft.AppendEntries
		want bool
	}{
		"same entry":        {raft.AppendEntries{Term: 5, PrevLogIndex: 5, PrevLogTerm: 2}, false},
		"other entry":       {raft.AppendEntries{Term: 5, PrevLogIndex: 5, PrevLogTerm: 3}, true},
		"overwrites":        {raft.AppendEntries{Term: 5, Entries: []raft.Entry{{Index: 1, Term: 5}}}, true},
		"uncommitted entry": {raft.AppendEntries{Term: 5, PrevLogIndex: 6, PrevLogTerm: 3}, false},
		"earlier leader":    {raft.AppendEntries{Term: 3, PrevLogIndex: 5, PrevLogTerm: 3}, false},
	} {
		if got := k.contradicts(c.AppendEntries); got != c.want {
			t.Errorf("%s: contradicts: %v", name, got)
		}
	}
}

// TestCommitSurvivesRepair: a member that has lost its log commits old entries again while it fetches them.
func TestCommitSurvivesRepair(t *testing.T) {
	lost := datadir.Commit{Index: 85, Term: 3}
	for name, c := range map[string]struct {
		datadir.Commit
		replaces bool
	}{
		"an earlier term":           {datadir.Commit{Index: 25, Term: 2}, false},
		"an earlier entry":          {datadir.Commit{Index: 84, Term: 3}, false},
		"a later entry":             {datadir.Commit{Index: 86, Term: 3}, true},
		"a later term, lower index": {datadir.Commit{Index: 62, Term: 5}, true},
	} {
		d := Detector{commits: []datadir.Commit{lost}}
		if d.storeCommit(c.Commit); (d.commits[0] != lost) != c.replaces {
			t.Errorf("%s: stored %+v", name, d.commits[0])
		}
	}
}

// termOnly is a core of which only the term is known.
type termOnly struct {
	Core
	term raft.Term
}

func (c termOnly) Term() raft.Term { return c.term }

// TestDeposedLeader: entry 5 of term 2 was committed in term 4, which the WAL has lost (Figure 3.7).
func TestDeposedLeader(t *testing.T) {
	g := Group{raft: termOnly{term: 3}, known: knownCommit{
		datadir.Commit{Index: 5, Term: 2, KnownIn: 4},
		&raft.LogState{First: 1, Last: 6, Runs: []raft.TermRun{{First: 1, Term: 2}}},
	}}
	for name, c := range map[string]struct {
		raft.AppendEntries
		want bool
	}{
		"other entry":            {raft.AppendEntries{Term: 3, PrevLogIndex: 5, PrevLogTerm: 3}, true},
		"same entry":             {raft.AppendEntries{Term: 3, PrevLogIndex: 5, PrevLogTerm: 2}, false},
		"the core rejects it":    {raft.AppendEntries{Term: 1, PrevLogIndex: 5, PrevLogTerm: 1}, false},
		"it proves a lost write": {raft.AppendEntries{Term: 4, PrevLogIndex: 5, PrevLogTerm: 3}, false},
	} {
		if got := g.IsFromDeposedLeader(c.AppendEntries); got != c.want {
			t.Errorf("%s: dropped: %v", name, got)
		}
	}
}
