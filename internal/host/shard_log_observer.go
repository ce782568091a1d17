package host

import (
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/raft"
)

// logObserver reports the log to a capability.LogObserved state machine. The shard owns it.
type logObserver struct {
	capability.LogObserver
	status raft.Status // scratch
}

// newLogObserver returns nil for any other state machine.
func newLogObserver(machine Machine) *logObserver {
	m, ok := machine.(capability.LogObserved[Level])
	if !ok {
		return nil
	}
	o := m.ObserveLog(Level{kind: readIndexOnly})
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
	previewer, ok := j.shard.logObserver.LogObserver.(capability.LogPreviewer)
	if !ok {
		return
	}
	from := max(state.Applied+1, j.applier.resumeIndex+1, state.First)
	// An unreadable entry must not fail the start: it may be truncated or repaired before it is needed.
	_ = j.applier.eachEntry(from, state.Last, func(e *raft.Entry) error {
		hasCommand := e.Type == raft.EntryCommand && len(e.Data) > HeaderBytes
		if hasCommand && !session.IsEntry(e.Data) {
			previewer.Preview(e.Data[HeaderBytes:])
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
	//mutant:replace g.shared.Executed() o.status.CommitIndex observer-takes-committed-for-applied
	//mutant:replace o.status.CommitIndex o.status.LastIndex observer-takes-appended-for-committed
	o.Advance(o.status.CommitIndex, g.shared.Executed())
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
