package host

import (
	"fmt"
	"io"

	"github.com/balsa-raft/balsa/internal/storage/snapshot"
)

// Phase is a step of recovery at startup that can be slow. The constants are in chronological order.
type Phase int

const (
	// ReadingLog is counted in bytes of the WAL.
	ReadingLog Phase = iota
	// RestoringSnapshot is counted in bytes of the snapshot. It also occurs later, for a snapshot from the leader.
	RestoringSnapshot
	// ReadingEntries is the scan for membership changes, counted in entries after the snapshot.
	ReadingEntries
	// ExecutingLog is the replay of the same entries. Those that this member does not know to be committed wait for a
	// leader.
	ExecutingLog
	// Phases is the number of phases.
	Phases int = iota
)

// Progress is the progress of a phase, which is complete when Done equals Total.
type Progress struct {
	Phase       Phase
	Done, Total int64
}

// String returns a human-readable description.
func (p Progress) String() string {
	percent := 100 * p.Done / max(p.Total, 1)
	switch p.Phase {
	case ReadingLog:
		return fmt.Sprintf("reading the log: %d%% of %d MiB", percent, p.Total>>20)
	case RestoringSnapshot:
		return fmt.Sprintf("restoring the snapshot: %d%% of %d MiB", percent, p.Total>>20)
	case ReadingEntries:
		return fmt.Sprintf("scanning the log for membership changes: %d%% of %d entries", percent, p.Total)
	}
	return fmt.Sprintf("replaying the log: %d%% of %d entries", percent, p.Total)
}

// reportProgress calls Config.Progress, if there is one.
func (h *Host) reportProgress(phase Phase, done, total int64) {
	if h.config.Progress != nil {
		h.progressMu.Lock()
		defer h.progressMu.Unlock()
		h.config.Progress(Progress{phase, done, total})
	}
}

// progressReader wraps a snapshot's reader, and reports how much was read.
type progressReader struct {
	io.Reader
	report      func(phase Phase, done, total int64)
	done, total int64
}

// Read implements io.Reader.
func (c *progressReader) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.done += int64(n)
	done := c.done
	if r, ok := c.Reader.(*snapshot.Reader); ok && r.Meta().Compressed {
		done = r.Offset() // total is the size of the file
	}
	// Completion is reported only when the state machine is restored, which may be long after the last byte was read.
	c.report(RestoringSnapshot, min(done, c.total-1), c.total)
	return n, err
}
