package balsa

import (
	"context"
	"log/slog"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
)

// groupLog is the log handler of a Host. It replaces internal group numbers with IDs, and demotes per-group Info
// messages to Debug: an election is worth a line with one group, but not with thousands.
type groupLog struct{ slog.Handler }

// Handle implements slog.Handler.
func (l groupLog) Handle(ctx context.Context, r slog.Record) error {
	rewritten, perGroup := slog.NewRecord(r.Time, r.Level, r.Message, r.PC), false
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "group" && a.Value.Kind() == slog.KindUint64 {
			if number := raft.GroupID(a.Value.Uint64()); number == hostsGroup {
				a.Value = slog.StringValue("hosts")
			} else {
				a.Value, perGroup = slog.Uint64Value(uint64(idOf(number))), true
			}
		}
		rewritten.AddAttrs(a)
		return true
	})
	if perGroup && r.Level == slog.LevelInfo {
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

// Progress is a progress report of the recovery at startup: see Config.Progress. Its String is human-readable.
//
// Definition:
//
//	type Progress struct {
//		Phase Phase // of package host: ReadingLog, RestoringSnapshot, ReadingEntries or ExecutingLog
//		Done  int64 // bytes in the first two phases, entries in the others
//		Total int64 // the phase is complete when Done equals Total
//	}
//
//	func (Progress) String() string
type Progress = host.Progress

// startLogInterval is the time between progress messages.
const startLogInterval = 3 * time.Second

// startLog logs the progress of a slow recovery, and at its end the duration of each phase. It does the same for a
// snapshot that the leader sends later.
type startLog struct {
	config Config
	now    func() time.Time

	phaseStart time.Time // when the current phase started
	loggedAt   time.Time // when progress was last logged
	took       [host.Phases]time.Duration
	total      [host.Phases]int64
	recovered  bool // the recovery is complete
}

func newStartLog(c Config, now func() time.Time) *startLog {
	return &startLog{config: c, now: now, phaseStart: now(), loggedAt: now()}
}

// report handles a progress report. The host calls it from one goroutine at a time.
func (l *startLog) report(p Progress) {
	if l.config.Progress != nil {
		l.config.Progress(p)
	}
	now := l.now()
	if p.Done == 0 {
		l.phaseStart = now
		if l.recovered {
			l.loggedAt = now
		}
	}
	switch {
	case p.Done == p.Total:
		l.took[p.Phase], l.total[p.Phase] = now.Sub(l.phaseStart), p.Total
		l.finishPhase(p)
	case now.Sub(l.loggedAt) >= startLogInterval:
		l.loggedAt = now
		l.config.Logger.Info(p.String())
	}
}

// finishPhase logs the summary when the recovery, or a slow restore of the leader's snapshot, completes.
func (l *startLog) finishPhase(p Progress) {
	switch {
	case l.recovered && l.took[p.Phase] >= startLogInterval:
		l.config.Logger.Info("restored snapshot from leader", "took", formatDuration(l.took[p.Phase]))
	case !l.recovered && p.Phase == host.ExecutingLog:
		l.recovered = true
		if l.total[host.ReadingLog] == 0 {
			return // the data directory is new
		}
		l.config.Logger.Info("recovered state from the data directory",
			"log-mib", l.total[host.ReadingLog]>>20, "reading-took",
			formatDuration(l.took[host.ReadingLog]+l.took[host.ReadingEntries]),
			"snapshot-mib", l.total[host.RestoringSnapshot]>>20,
			"restoring-took", formatDuration(l.took[host.RestoringSnapshot]),
			"entries", l.total[host.ExecutingLog], "executing-took", formatDuration(l.took[host.ExecutingLog]))
	}
}

// formatDuration formats a duration, which JSON logs would show in nanoseconds.
func formatDuration(d time.Duration) string { return d.Round(time.Millisecond).String() }
