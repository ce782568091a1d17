package host

import (
	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/raft"
)

// LogObserver follows a member's log, and so sees commands before they are applied. The shard calls it, so it must not
// block. It does not see the entries that a snapshot replaces, or those of sessions.
type LogObserver interface {
	// Preview is called by Join, with each command of the log that the state machine lacks. The command may be
	// uncommitted. The other methods do not report these entries.
	Preview(command []byte)
	// Truncate reports that the uncommitted entries from an index on are gone.
	Truncate(from raft.Index)
	// Append reports an entry, which may not be durable yet. command is empty if the entry has none.
	Append(i raft.Index, command []byte)
	// Advance reports a commit index before the state machine applies it, and before a leader's read returns it.
	Advance(committed, applied raft.Index)
}

// logObserver reports the log to a LogObserver. The shard owns it.
type logObserver struct {
	LogObserver
	status raft.Status // scratch
}

// newLogObserver returns nil for a state machine without a LogObserver.
func newLogObserver(observe func(Level) LogObserver) *logObserver {
	if observe == nil {
		return nil
	}
	o := observe(Level{kind: readIndexOnly})
	if o == nil {
		return nil
	}
	return &logObserver{LogObserver: o}
}

// previewLog reports the commands that a restarted member cannot apply before it has heard from a leader.
func (j *joining) previewLog(state raft.LogState) {
	if j.shard.logObserver == nil {
		return
	}
	from := max(state.Applied+1, j.applier.resumeIndex+1, state.First)
	// An unreadable entry must not fail the start: it may be truncated or repaired before it is needed.
	_ = j.applier.eachEntry(from, state.Last, func(e *raft.Entry) error {
		hasCommand := e.Type == raft.EntryCommand && len(e.Data) > HeaderBytes
		if hasCommand && !session.IsEntry(e.Data) {
			j.shard.logObserver.Preview(e.Data[HeaderBytes:])
		}
		return j.applier.joinErr()
	})
}

// reportLog must precede the applier's work and the completion of reads.
func (g *shardGroup) reportLog(s *raft.Save) {
	o := g.logObserver
	if o == nil {
		return
	}
	//mutant:later 2 commit-reported-before-its-entries
	if s != nil {
		o.reportSave(s)
	}
	//mutant:later observer-gets-the-previous-commit
	g.raft.Renew(&o.status)
	//mutant:replace g.shared.AppliedIndex() o.status.CommitIndex observer-takes-committed-for-applied
	//mutant:replace o.status.CommitIndex o.status.LastIndex observer-takes-appended-for-committed
	o.Advance(o.status.CommitIndex, g.shared.AppliedIndex())
}

func (o *logObserver) reportSave(s *raft.Save) {
	switch {
	//mutant:false observer-keeps-entries-that-a-snapshot-replaces
	case s.Reset:
		o.Truncate(1)
	//mutant:false observer-keeps-truncated-entries
	case len(s.Entries) > 0:
		o.Truncate(s.Entries[0].Index)
	}
	for i := range s.Entries {
		e := &s.Entries[i]
		switch {
		case e.Type != raft.EntryCommand || len(e.Data) < HeaderBytes:
			o.Append(e.Index, nil)
		case !session.IsEntry(e.Data): // only the applier knows whether a session's command is a duplicate
			o.Append(e.Index, e.Data[HeaderBytes:])
		}
	}
}
