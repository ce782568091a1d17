package process

import (
	"time"

	"github.com/balsa-raft/balsa/internal/host"
)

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
func (l *startLog) report(p host.Progress) {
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
func (l *startLog) finishPhase(p host.Progress) {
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
