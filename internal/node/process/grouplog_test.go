package process

import (
	"bytes"
	"log/slog"
	"testing"
)

// TestGroupLog: a host's log shows the application's group IDs, and has no Info line for each group's elections.
func TestGroupLog(t *testing.T) {
	number := uint64(7<<GroupIDBits | 42)
	for level, want := range map[slog.Level]string{
		slog.LevelInfo: "level=INFO msg=leads group=hosts\nlevel=ERROR msg=stopped group=42 cause=disk\n",
		slog.LevelDebug: "level=INFO msg=leads group=hosts\nlevel=DEBUG msg=leads group=42\n" +
			"level=ERROR msg=stopped group=42 cause=disk\n",
	} {
		var b bytes.Buffer
		withoutTime := func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		}
		log := slog.New(groupLog{slog.NewTextHandler(&b, &slog.HandlerOptions{Level: level, ReplaceAttr: withoutTime})})
		log.Info("leads", "group", uint64(HostsGroup))
		log.Info("leads", "group", number)
		log.Error("stopped", "group", number, "cause", "disk")
		if b.String() != want {
			t.Errorf("at level %v the log has\n%s, want\n%s", level, b.String(), want)
		}
	}
}
