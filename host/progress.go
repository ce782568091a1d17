package host

import (
	"fmt"
	"io"

	"github.com/balsa-raft/balsa/raft"
)

// Phase is a part of a member's start that can take long. The phases are in the order in which they come.
type Phase int

const (
	// ReadingLog is counted in bytes of the log's files.
	ReadingLog Phase = iota
	// RestoringSnapshot is counted in bytes of the snapshot's file. It also comes later, when the leader has sent a
	// snapshot.
	RestoringSnapshot
	// ReadingEntries is counted in entries: those after the snapshot, which are looked through for changes of the
	// members.
	ReadingEntries
	// ExecutingLog is counted in entries: the same ones. It begins when this member knows that they are committed,
	// which takes a leader.
	ExecutingLog
	// Phases is how many there are.
	Phases int = iota
)

// Progress says how far a phase is. It has ended when Done is Total.
type Progress struct {
	Phase       Phase
	Done, Total int64
}

// String is for people.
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
	// The end is not told here, but when the machine has taken the state in. That may be long after the last byte
	// was read.
	c.tell(RestoringSnapshot, min(c.done, c.total-1), c.total)
	return n, err
}
