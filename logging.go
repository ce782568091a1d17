package balsa

import (
	"context"
	"log/slog"
	"time"

	"github.com/balsa-raft/balsa/host"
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

// Progress says how far a start is: see Config.Progress. Its String is for people.
type Progress = host.Progress

// startLogInterval is how often the log says how far a start is.
const startLogInterval = 3 * time.Second

// startLog tells Config.Logger how far a start is, while it takes long, and at its end how long each phase took. A
// snapshot that the leader sends later is treated in the same way.
type startLog struct {
	config Config
	now    func() time.Time

	began time.Time // the phase under way
	said  time.Time // how far it is
	took  [host.Phases]time.Duration
	total [host.Phases]int64
	over  bool // the start is
}

func newStartLog(c Config, now func() time.Time) *startLog {
	return &startLog{config: c, now: now, began: now(), said: now()}
}

// tell takes in how far the start is. The host calls it, from one goroutine at a time.
func (l *startLog) tell(p Progress) {
	if l.config.Progress != nil {
		l.config.Progress(p)
	}
	now := l.now()
	if p.Done == 0 {
		l.began = now
		if l.over {
			l.said = now
		}
	}
	switch {
	case p.Done == p.Total:
		l.took[p.Phase], l.total[p.Phase] = now.Sub(l.began), p.Total
		l.end(p)
	case now.Sub(l.said) >= startLogInterval:
		l.said = now
		l.config.Logger.Info(p.String())
	}
}

// end is the end of a phase.
func (l *startLog) end(p Progress) {
	switch {
	case l.over && l.took[p.Phase] >= startLogInterval:
		l.config.Logger.Info("restored the snapshot that the leader sent", "took", text(l.took[p.Phase]))
	case !l.over && p.Phase == host.ExecutingLog:
		l.over = true
		if l.total[host.ReadingLog] == 0 {
			return // the folder is new
		}
		l.config.Logger.Info("this member is where it was before it stopped",
			"log-mib", l.total[host.ReadingLog]>>20, "reading-took",
			text(l.took[host.ReadingLog]+l.took[host.ReadingEntries]),
			"snapshot-mib", l.total[host.RestoringSnapshot]>>20, "restoring-took", text(l.took[host.RestoringSnapshot]),
			"entries", l.total[host.ExecutingLog], "executing-took", text(l.took[host.ExecutingLog]))
	}
}

// text is a duration for people: logs in JSON have nanoseconds otherwise.
func text(d time.Duration) string { return d.Round(time.Millisecond).String() }
