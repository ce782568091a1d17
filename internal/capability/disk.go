package capability

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
)

// Package kv imports this one, so a type parameter stands for the type of the same name in kv.

// BulkDisk is a kv.Disk that is much faster with large batches. Any other Disk gets the changes of each Apply at once.
type BulkDisk[DiskBatch any] interface {
	// Bulk returns the preferred batch size in bytes, and whether the store may use the disk from a background
	// goroutine. If it may not, the store's calls to the disk are deterministic.
	Bulk() (bytes int, background bool)
	// AwaitRoom and CommitNow split Commit into backpressure and the write itself. Only Apply waits for a slow disk: a
	// range read that writes the backlog must not.
	AwaitRoom(bytes int) error
	CommitNow(b *DiskBatch) error
}

// SortedDisk is a kv.Disk that loads faster in key order: see internal/store/disk/bulkload.go.
type SortedDisk[DiskChange any] interface {
	SortDir() string
	AddSorted(DiskChange) error
	EndSorted(check func(revision int64, sub int32) error) error
}

// CheckpointDisk is a kv.Disk that can be restored from a checkpoint of another member's files.
type CheckpointDisk[Disk any] interface {
	// SuccessorFrom is Successor for a disk that has the files of a checkpoint.
	SuccessorFrom(*checkpoint.Received) (Disk, error)
}

// Undoer is a kv.Disk that accepts commands in parts. Any other Disk gets each command in one batch.
type Undoer interface {
	// Undo removes the versions of the revision after State().Current, as if they had never been committed. It has the
	// same concurrency rules as Commit. If a crash interrupts it, it is called again.
	Undo() error
}

// RepairableDisk is a kv.Disk that detects and repairs corruption (ADR 27).
type RepairableDisk interface {
	Corruption() (count uint64, err error)
	CorruptionFound() <-chan struct{}
	Stopped() bool
	Scrub(ctx context.Context, interval time.Duration)
	ScrubStatus() (bytes int64, completed time.Time)
	ReadCorrupt(request []byte) ([]byte, error)
	Rebuild(ctx context.Context, peers []func(request []byte) ([]byte, error)) error
}

// StagingDisk is a kv.Disk that changes no file until its first write.
type StagingDisk interface {
	// Untouched reports whether the files are still as they were before the disk was opened.
	Untouched() bool
}

// KeyMemoryReporter is a kv.Disk whose memory use depends on its keys.
type KeyMemoryReporter interface {
	KeyMemory() (bytes int64)
}

// EventReader is a kv.DiskReader that finds the changes of a key range, each with the version before it.
type EventReader[Stored any] interface {
	// Events is Changes for the keys [key, end). before is the version that the key had at the revision before, with
	// its value if previous selects the key. Its Version is 0 if there is none, and at revision compacted. Some changes
	// of other keys may be visited too, with only now.ModRevision and now.Sub.
	Events(key, end string, from, to, compacted int64, previous func(key string) bool,
		visit func(key string, now, before *Stored) bool) error
}

// MissCounter is a kv.Disk that times its reads.
type MissCounter interface {
	// CacheMisses returns how many reads so far were too slow to come from the page cache. It is zero in a
	// deterministic store.
	CacheMisses() int64
}
