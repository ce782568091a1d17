package capability

import "github.com/balsa-raft/balsa/raft"

// LogObserved is a state machine that wants to see commands before they are applied. Level is host.Level.
type LogObserved[Level any] interface {
	// ObserveLog is called when the group is joined, and may return nil. A read at the given level returns the read
	// index without waiting until it is applied.
	ObserveLog(readIndex Level) LogObserver
}

// LogObserver follows a member's log. The shard calls it, so it must not block. It does not see the entries from before
// the start, those that a snapshot replaces, or those of sessions.
type LogObserver interface {
	// Truncate reports that the uncommitted entries from an index on are gone.
	Truncate(from raft.Index)
	// Append reports an entry, which may not be durable yet. command is empty if the entry has none.
	Append(i raft.Index, command []byte)
	// Advance reports a commit index before the state machine applies it, and before a leader's read returns it.
	Advance(committed, applied raft.Index)
}

// LogPreviewer is a LogObserver that also wants the commands from before the start.
type LogPreviewer interface {
	// Preview is called while the group is joined, with each command of the log that the state machine lacks. The
	// command may be uncommitted.
	Preview(command []byte)
}
