package logging

import (
	"log/slog"
	"strings"
	"testing"
)

// TestLogKeys: programs that read etcd's log find the time, the level and the caller where etcd has them.
func TestLogKeys(t *testing.T) {
	var out strings.Builder
	New(&out, slog.LevelInfo, "json").Warn("connected to peer", "member-id", "cba48311f94c89ab")
	for _, want := range []string{
		`{"ts":"20`, `"level":"warn"`, `"caller":"logging/logging_test.go:`, `"member-id":"cba48311f94c89ab"`,
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %s in %s", want, &out)
		}
	}
}
