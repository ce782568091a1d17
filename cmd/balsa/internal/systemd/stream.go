package systemd

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"github.com/coreos/go-systemd/v22/journal"
)

// WithPriorities returns a writer of log lines to w. If w is the journal, warnings and errors get their priorities.
func WithPriorities(w io.Writer) io.Writer {
	if !isJournalStream(w) {
		return w
	}
	return &streamWriter{w, linePriority}
}

// WithErrorPriority returns a writer of whole lines to w. If w is the journal, each line gets the priority of an error.
func WithErrorPriority(w io.Writer) io.Writer {
	if !isJournalStream(w) {
		return w
	}
	return &streamWriter{w, func([]byte) journal.Priority { return journal.PriErr }}
}

// isJournalStream reports whether w is stderr, and systemd has connected stderr to the journal.
func isJournalStream(w io.Writer) bool {
	isJournal, _ := journal.StderrIsJournalStream()
	return isJournal && w == os.Stderr
}

// streamWriter prefixes warnings and errors with their priority, as in sd-daemon(3). The journal removes the prefix.
// Other lines keep the unit's SyslogLevel. Writing to the journal's socket instead would lose its SyslogIdentifier.
type streamWriter struct {
	stream     io.Writer
	priorityOf func(line []byte) journal.Priority
}

func (s *streamWriter) Write(lines []byte) (int, error) {
	var prefixed []byte
	for line := range bytes.Lines(lines) {
		priority := s.priorityOf(line)
		if priority <= journal.PriWarning {
			prefixed = fmt.Appendf(prefixed, "<%d>", priority)
		}
		prefixed = append(prefixed, line...)
	}
	if _, err := s.stream.Write(prefixed); err != nil {
		return 0, err
	}
	return len(lines), nil
}
