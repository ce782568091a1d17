package settings

import (
	"math"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/authn"
)

// TestRetentionIsCompared: otherwise a member that lacks the setting deletes old backups, and the doctor is green.
func TestRetentionIsCompared(t *testing.T) {
	for retention, want := range map[time.Duration]string{
		0: "168h0m0s", 90 * 24 * time.Hour: "2160h0m0s", math.MaxInt64: "unlimited",
	} {
		deps := Deps{Archive: &node.Archive{Retention: retention}}
		if got := new(Settings).Shared(deps, authn.Signer{})["backup-retention"]; got != want {
			t.Errorf("a retention of %v is reported as %q, want %q", retention, got, want)
		}
	}
	if got, ok := new(Settings).Shared(Deps{}, authn.Signer{})["backup-retention"]; ok {
		t.Errorf("a member without an archive reports a retention of %q", got)
	}
}
