package snapshot

import (
	"strings"
	"testing"
)

func TestSourceLoss(t *testing.T) {
	for archived, want := range map[int64]string{4: "cannot tell", 5: "cannot tell", 6: "lacks any writes"} {
		if got := describeSourceLoss("backup.db", 5, archived); !strings.Contains(got, want) {
			t.Errorf("archive at revision %d: %q, want %q", archived, got, want)
		}
	}
}
