package server

import (
	"math"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
)

// TestRetentionIsCompared: otherwise a member that lacks the setting deletes old backups, and the doctor is green.
func TestRetentionIsCompared(t *testing.T) {
	for retention, want := range map[time.Duration]string{
		0: "168h0m0s", 90 * 24 * time.Hour: "2160h0m0s", math.MaxInt64: "unlimited",
	} {
		c := Config{Archive: &balsa.Archive{Retention: retention}}
		if got := c.sharedSettings()["backup-retention"]; got != want {
			t.Errorf("a retention of %v is reported as %q, want %q", retention, got, want)
		}
	}
	if got, ok := (Config{}).sharedSettings()["backup-retention"]; ok {
		t.Errorf("a member without an archive reports a retention of %q", got)
	}
}
