package snapshot

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node"
)

func TestReplayProgress(t *testing.T) {
	var out strings.Builder
	show := replayProgress(&byteProgress{ProgressLine: cli.ProgressLine{W: &out}})
	show(balsa.Progress{Phase: host.ExecutingLog, Done: 69, Total: 100})
	if want := "replaying the log: 69% of 100 entries\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}

func TestWarnOfGaps(t *testing.T) {
	var out strings.Builder
	warnOfGaps(&out, []node.ArchiveRange{
		{History: "a", To: node.ArchivePoint{Revision: 3}},
		{History: "a", From: node.ArchivePoint{Revision: 9}},
		{History: "b"},
	})
	if got := out.String(); strings.Count(got, "Warning") != 1 || !strings.Contains(got, "revisions 3 and 9") {
		t.Errorf("got %q, want one warning for revisions 3 and 9", got)
	}
}
