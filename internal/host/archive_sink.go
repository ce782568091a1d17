package host

import (
	"io"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/raft"
)

// ArchiveSink feeds a state machine from an archive, as a Group does from its log.
type ArchiveSink struct {
	l        loader
	revision func() int64
	progress func(Progress)
}

// NewArchiveSink returns the sink of a state machine. revision and progress may be nil.
func NewArchiveSink(machine Machine, revision func() int64, progress func(Progress)) *ArchiveSink {
	return &ArchiveSink{newLoader(machine), revision, progress}
}

// Restore implements archive.Sink.
func (s *ArchiveSink) Restore(r io.Reader, at archive.Point) error {
	if err := s.l.restoreSessions(r, at.Index); err != nil {
		return err
	}
	return s.l.restoreWhole(r, at.Index, at.Term)
}

// Apply implements archive.Sink.
func (s *ArchiveSink) Apply(entries []raft.Entry) (archive.Digest, error) {
	err := s.l.apply(entries)
	return sumDigests(s.l.batch), err
}

// Revision implements archive.Sink.
func (s *ArchiveSink) Revision() int64 {
	if s.revision == nil {
		return 0
	}
	return s.revision()
}

// Progress implements archive.Sink.
func (s *ArchiveSink) Progress(log bool, done, total int64) {
	phase := RestoringSnapshot
	if log {
		phase = ExecutingLog
	}
	if s.progress != nil {
		s.progress(Progress{phase, done, total})
	}
}

// WriteState writes the sessions and the state, as Backup.Write reads them.
func (s *ArchiveSink) WriteState(w io.Writer) error {
	write, err := s.l.machine.Snapshot()
	if err != nil {
		return err
	}
	return directory.WithSessions(s.l.sessions.Pin(), write)(w)
}
