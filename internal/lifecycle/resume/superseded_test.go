package resume

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// TestJudgeSuperseded: a directory is replaced only beside a leader that has its committed entries.
func TestJudgeSuperseded(t *testing.T) {
	members := raft.NewConfiguration(1, 2, 3)
	for _, test := range []struct {
		own       string
		committed raft.Index
		theirs    string
		want      Verdict
	}{
		{"aaa", 3, "aaa", Serving},
		{"aaa", 3, "aaabb", Serving},
		{"aaabb", 3, "aaacc", Serving},
		{"aaa", 0, "aaabb", Serving},
		{"aaa", 3, "aa", Electing},
		{"aaaa", 4, "aabbb", LostWrite},
		{"aaabb", 5, "aaabBB", LostWrite},
		{"aaacc", 5, "aaabbb", LostWrite},
		{"aaabb", 0, "aaacc", LostWrite},
	} {
		own, other := testLog{entries: test.own}, testLog{entries: test.theirs}.report(2, members)
		self := own.report(1, members)
		self.Committed = lineage.Position{Term: own.term(test.committed), Index: test.committed}
		if got := JudgeSuperseded(self, []Report{other}); got != Electing {
			t.Errorf("%+v without a leader: got %v", test, got)
		}
		other.HasLeader = true
		if got := JudgeSuperseded(self, []Report{other}); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
