package host

import (
	"sync/atomic"

	"github.com/balsa-raft/balsa/raft"
)

// snapshotStatus is what the parts know of each other's work on a group's snapshots.
type snapshotStatus struct {
	busy         atomic.Bool  // a snapshot is being written
	size         atomic.Int64 // of the last snapshot
	quotaPending atomic.Bool  // the applier has yet to handle a request from the preparer: see preparer_limit.go

	// For scheduled snapshots: see shard_snapshot.go.
	command   atomic.Uint64 // the index of the last applied command
	attempted atomic.Uint64 // the index of the last attempt, or a failed one would be repeated at every tick
	requested atomic.Bool   // the applier has a request; bounds its queue while the state machine blocks
}

// done records that a snapshot has ended. A size of zero keeps the last size.
func (s *snapshotStatus) done(size int64) {
	if size > 0 {
		s.size.Store(size)
	}
	s.busy.Store(false)
}

// noteApplied records the last command. Other entries do not count, or each election would rewrite an unchanged state.
func (s *snapshotStatus) noteApplied(es []raft.Entry) {
	for i := len(es) - 1; i >= 0; i-- {
		if es[i].Type == raft.EntryCommand && len(es[i].Data) >= HeaderBytes {
			s.command.Store(uint64(es[i].Index))
			return
		}
	}
}
