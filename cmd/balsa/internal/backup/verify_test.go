package backup

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/node"
)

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
