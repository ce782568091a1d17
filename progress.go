package balsa

import (
	"github.com/balsa-raft/balsa/internal/host"
)

// Progress is a progress report of the recovery at startup: see Config.Progress. Its String is human-readable.
//
// Definition:
//
//	type Progress struct {
//		Phase Phase // of package host: ReadingLog, RestoringSnapshot, ReadingEntries or ExecutingLog
//		Done  int64 // bytes in the first two phases, entries in the others
//		Total int64 // the phase is complete when Done equals Total
//	}
//
//	func (Progress) String() string
type Progress = host.Progress
