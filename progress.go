package balsa

import "github.com/balsa-raft/balsa/internal/host"

// Progress is a progress report of the recovery at startup: see Config.Progress. Its String is human-readable.
//
// Definition:
//
//	type Progress struct {
//		Phase Phase
//		Done  int64 // bytes in the first two phases, entries in the others
//		Total int64 // the phase is complete when Done equals Total
//	}
//
//	func (Progress) String() string
type Progress = host.Progress

// Phase is a step of the recovery at startup that can be slow.
//
// Definition:
//
//	type Phase int
type Phase = host.Phase

// The phases, in chronological order.
const (
	ReadingLog        = host.ReadingLog        // reading the WAL
	RestoringSnapshot = host.RestoringSnapshot // also occurs later, for a snapshot from the leader
	ReadingEntries    = host.ReadingEntries    // scanning the entries after the snapshot for membership changes
	ExecutingLog      = host.ExecutingLog      // applying those entries
)
