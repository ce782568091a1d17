package backups

import (
	"time"

	"github.com/balsa-raft/balsa/internal/node"
)

const (
	// uploadGrace is how much later than the log interval a write may be archived. With a scrape every 30 seconds,
	// a longer one would delay the alert BalsaBackupStale beyond a minute.
	uploadGrace = 20 * time.Second
	// partGrace is the time for one part of a history's first full backup.
	partGrace = 45 * time.Second
	// sampleGapMax keeps a pause of the process from counting as time in which it could have uploaded.
	sampleGapMax = 3 * time.Second
)

// watchdog decides whether the leader's backup is overdue. It needs no error from the uploader, which may hang. The age
// alone would not do: that of a new leader is outdated, and there is none during the first full backup.
type watchdog struct {
	logInterval time.Duration

	last node.ArchiveStatus
	at   time.Time
	// waited is how long this member has led without progress. It outlasts a term, or frequent elections would hide an
	// archive that hangs.
	waited time.Duration
}

// observe takes a sample, and reports whether the backup is overdue.
func (w *watchdog) observe(a node.ArchiveStatus, leads bool, now time.Time) (overdue bool) {
	age, grace := now.Sub(a.Newest), uploadGrace
	isLate := age-w.logInterval > uploadGrace
	progresses := a.Index != w.last.Index && (!leads || !isLate)
	if isFirst := w.last.LastFull.IsZero() && a.History != "" && a.Error == ""; isFirst {
		// The end of the backup counts too: the writes during it are yet to be archived.
		grace, progresses = partGrace, a.UploadedBytes > w.last.UploadedBytes || !a.LastFull.IsZero()
	}
	switch {
	case progresses || age <= w.logInterval:
		w.waited = 0
	case leads && !w.at.IsZero():
		w.waited += min(now.Sub(w.at), sampleGapMax)
	}
	w.last, w.at = a, now
	return leads && isLate && w.waited > grace
}

// Observe must be called every second, by one goroutine. Otherwise an overdue backup is reported late.
func (s *Manager) Observe(st node.Status) {
	s.overdue.Store(st.Archive.Enabled && s.watchdog.observe(st.Archive, st.Leader == st.ID, time.Now()))
}
