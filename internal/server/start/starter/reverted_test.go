package starter

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// TestExplainForkWithLostLog: a member without its WAL has the shortest log, but a forced start of another one would
// discard its writes.
func TestExplainForkWithLostLog(t *testing.T) {
	text := new(reverted).explainFork([]resume.Report{
		{Reverted: true, Last: lineage.Position{Term: 6, Index: 29}},
		{Committed: lineage.Position{Term: 7, Index: 51}, Lost: lineage.Position{Term: 7, Index: raft.UnknownIndex}},
	}).Error()
	if !strings.Contains(text, "had committed entries up to 51") || !strings.Contains(text, "is not mounted") ||
		strings.Contains(text, "--force-new-cluster") {
		t.Error(text)
	}
}
