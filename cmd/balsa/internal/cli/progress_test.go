package cli

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/host"
)

func TestProgressInALog(t *testing.T) {
	var out strings.Builder
	p := &Progress{ProgressLine: ProgressLine{W: &out}}
	p.Update(balsa.Progress{Phase: host.ExecutingLog, Done: 69, Total: 100}.String)
	p.Step("too soon", 1, 2)
	if want := "replaying the log: 69% of 100 entries\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}
