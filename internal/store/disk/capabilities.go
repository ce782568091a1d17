package disk

import (
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/store/keyorder"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Package kv and the server find these by type assertions, so a changed signature would silently disable a feature.
var (
	_ capability.BulkDisk[kv.DiskBatch]    = (*store)(nil)
	_ capability.CheckpointDisk[kv.Disk]   = (*store)(nil)
	_ capability.Diagnoser                 = (*store)(nil)
	_ capability.KeyMemoryReporter         = (*store)(nil)
	_ capability.MissCounter               = (*store)(nil)
	_ capability.RepairableDisk            = (*store)(nil)
	_ capability.SortedDisk[kv.DiskChange] = (*store)(nil)
	_ capability.StagingDisk               = (*store)(nil)
	_ capability.Undoer                    = (*store)(nil)
	_ capability.EventReader[kv.Stored]    = (*reader)(nil)
	_ keyorder.Reader[kv.Stored]           = (*reader)(nil)
)
