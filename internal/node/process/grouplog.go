package process

import (
	"context"
	"log/slog"

	"github.com/balsa-raft/balsa/raft"
)

// groupLog is the log handler of a Host. It replaces internal group numbers with IDs, and demotes per-group Info
// messages to Debug: an election is worth a line with one group, but not with thousands. A message with a cause keeps
// its level, or a removed member would stop without saying why.
type groupLog struct{ slog.Handler }

// Handle implements slog.Handler.
func (l groupLog) Handle(ctx context.Context, r slog.Record) error {
	rewritten, perGroup, hasCause := slog.NewRecord(r.Time, r.Level, r.Message, r.PC), false, false
	r.Attrs(func(a slog.Attr) bool {
		hasCause = hasCause || a.Key == "cause"
		if a.Key == "group" && a.Value.Kind() == slog.KindUint64 {
			if number := raft.GroupID(a.Value.Uint64()); number == HostsGroup {
				a.Value = slog.StringValue("hosts")
			} else {
				a.Value, perGroup = slog.Uint64Value(uint64(number&(1<<GroupIDBits-1))), true
			}
		}
		rewritten.AddAttrs(a)
		return true
	})
	if perGroup && !hasCause && r.Level == slog.LevelInfo {
		rewritten.Level = slog.LevelDebug
		if !l.Enabled(ctx, rewritten.Level) {
			return nil
		}
	}
	return l.Handler.Handle(ctx, rewritten)
}

// WithAttrs implements slog.Handler.
func (l groupLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return groupLog{l.Handler.WithAttrs(attrs)}
}

// WithGroup implements slog.Handler.
func (l groupLog) WithGroup(name string) slog.Handler { return groupLog{l.Handler.WithGroup(name)} }
