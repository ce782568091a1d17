package balsa

import (
	"context"
	"log/slog"

	"github.com/balsa-raft/balsa/raft"
)

// groupLog is what a host logs to. It names groups by their IDs. What is worth a line with one group, such as an
// election, would be thousands of lines with many: these messages are for debugging.
type groupLog struct{ slog.Handler }

// Handle implements slog.Handler.
func (l groupLog) Handle(ctx context.Context, r slog.Record) error {
	named, ofOne := slog.NewRecord(r.Time, r.Level, r.Message, r.PC), false
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "group" && a.Value.Kind() == slog.KindUint64 {
			if number := raft.GroupID(a.Value.Uint64()); number == hostsGroup {
				a.Value = slog.StringValue("hosts")
			} else {
				a.Value, ofOne = slog.Uint64Value(uint64(idOf(number))), true
			}
		}
		named.AddAttrs(a)
		return true
	})
	if ofOne && r.Level == slog.LevelInfo {
		named.Level = slog.LevelDebug
		if !l.Enabled(ctx, named.Level) {
			return nil
		}
	}
	return l.Handler.Handle(ctx, named)
}

// WithAttrs implements slog.Handler.
func (l groupLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return groupLog{l.Handler.WithAttrs(attrs)}
}

// WithGroup implements slog.Handler.
func (l groupLog) WithGroup(name string) slog.Handler { return groupLog{l.Handler.WithGroup(name)} }
