package host

import (
	"fmt"
	"io"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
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
	// ExecutingLog is the replay of the same entries. It starts when this member learns from a leader that they are
	// committed.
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

// tellProgress tells Config.Progress, if there is one.
func (h *Host) tellProgress(phase Phase, done, total int64) {
	if h.config.Progress != nil {
		h.telling.Lock()
		defer h.telling.Unlock()
		h.config.Progress(Progress{phase, done, total})
	}
}

// execution is how far the entries that were in the log at the start are executed.
type execution struct {
	after, last raft.Index
	term        raft.Term // of the last one
	over        bool
}

// awaitExecution notes what was in the log at the start.
func (g *Group) awaitExecution(s raft.LogState) {
	g.execution = execution{after: s.Applied, last: s.Last}
	if n := len(s.Runs); n > 0 {
		g.execution.term = s.Runs[n-1].Term
	}
	if s.Last <= s.Applied {
		g.execution.over = true
		g.host.tellProgress(ExecutingLog, 0, 0)
	}
}

// tellExecuted tells Config.Progress that all entries up to i, of term t, are executed.
func (g *Group) tellExecuted(i raft.Index, t raft.Term) {
	e := &g.execution
	if e.over {
		return
	}
	total := int64(e.last - e.after)
	// An entry of a later term shows that the entries that are not executed yet were replaced.
	if e.over = i >= e.last || t > e.term; e.over {
		g.host.tellProgress(ExecutingLog, total, total)
		return
	}
	g.host.tellProgress(ExecutingLog, int64(i-e.after), total)
}

// counted is a snapshot's reader that tells how much was read.
type counted struct {
	io.Reader
	tell        func(phase Phase, done, total int64)
	done, total int64
}

// Read implements io.Reader.
func (c *counted) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.done += int64(n)
	done := c.done
	if r, ok := c.Reader.(*snapshot.Reader); ok && r.Meta().Compressed {
		done = r.Offset() // total is the size of the file
	}
	// The end is not told here, but when the machine has taken the state in. That may be long after the last byte
	// was read.
	c.tell(RestoringSnapshot, min(done, c.total-1), c.total)
	return n, err
}
