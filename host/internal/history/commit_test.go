package history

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
