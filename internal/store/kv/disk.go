package kv

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/store/keyorder"
)

// Disk is the storage engine of a Store. It holds the versions of the keys, and the rest of
// the state as metadata records, called notes. Package disk implements it with Pebble. Tests wrap that disk to inject
// faults, and compare it with a model.
//
// One goroutine at a time calls Commit, CommitNow or Undo, one at a time calls Trim, and these two may run
// concurrently. All other methods may be called from any goroutine at any time. After an error of a write or a Sync the
// disk accepts no more writes: its contents are unknown, as after a failed fsync.
type Disk interface {
	// State returns the DiskState of the last Commit. Before the first Commit, Current is 1 and Compacted is -1.
	State() DiskState
	// Notes calls visit with all notes, sorted by name. The arguments are valid only until visit returns.
	Notes(visit func(name string, value []byte) error) error
	// Read returns a reader of everything committed so far. A reader pins files and memory, so it must be short-lived:
	// long reads open a new one every few thousand keys, and MVCC keeps them consistent.
	Read() (DiskReader, error)

	// Commit applies a batch atomically. A crash loses whole batches, the newest first, and none that a Sync has made
	// durable. The disk does not retain the batch's memory. It may write the batch later, in which case a later call
	// returns any error.
	Commit(b *DiskBatch) error
	// AwaitCapacity and CommitNow split Commit into backpressure and the write itself. Only Apply waits for a slow
	// disk: a range read that writes the backlog must not.
	AwaitCapacity(bytes int) error
	CommitNow(b *DiskBatch) error
	// Bulk returns the preferred batch size in bytes, and whether the store may use the disk from a background
	// goroutine. If it may not, the store's calls to the disk are deterministic.
	Bulk() (bytes int, background bool)
	// Undo removes the versions of the revision after State().Current, as if they had never been committed: see
	// parts.go. If a crash interrupts it, it is called again.
	Undo() error
	// Sync makes everything committed so far durable. If the disk is full or broken, it fails instead of waiting.
	Sync() error
	// Trim removes up to about n versions that no read at the floor or later sees, and reports whether more remain. A
	// tombstone is removed with the versions before it, unless it is exactly at the floor. The floor never decreases.
	Trim(floor int64, n int) (more bool, err error)
	// Trimmed is the sum of Stored.Bytes of the versions that Trim has removed.
	Trimmed() int64

	// SortDir returns a directory for external sorts if the disk was opened for a bulk load, and "" otherwise. Such a
	// disk is filled with AddSorted and EndSorted, and must not be used otherwise between these calls.
	SortDir() string
	// AddSorted adds the next version, sorted by key and then oldest first. It does not retain the value.
	AddSorted(DiskChange) error
	// EndSorted writes the indexes of the versions. It calls check with each change, in revision order.
	EndSorted(check func(revision int64, sub int32) error) error

	// Successor returns an empty disk that can replace this one. There is at most one successor at a time.
	Successor() (Disk, error)
	// SuccessorFrom is Successor for a disk that starts with the files of another member's checkpoint.
	SuccessorFrom(*checkpoint.Received) (Disk, error)
	// Succeed makes a Successor durable, with everything committed to it, and makes it the disk that the next start
	// opens. Its predecessor remains readable until it is closed. A Successor leaves no files behind if it is closed,
	// or the process crashes, before Succeed.
	Succeed() error
	// Close closes the disk without a Sync. All readers must be closed first. If a successor has replaced the disk, its
	// files are removed.
	Close() error

	// Untouched reports whether the files are still as they were before the disk was opened. A Sync modifies them.
	Untouched() bool
	// CacheMisses returns how many reads so far were too slow to come from the page cache. It is zero in a
	// deterministic store.
	CacheMisses() int64

	// Only the server calls the methods below. It keeps the disk that it has opened, even after a successor has
	// replaced it.

	checkpoint.Store
	RepairableDisk
	// Diagnosis names the file that was corrupt or missing when the disk was opened, or is empty.
	Diagnosis() string
	// Health returns the timings of the disk's file operations.
	Health() health.Store
	// KeyMemory returns the memory that the disk needs because of its keys.
	KeyMemory() (bytes int64)
}

// RepairableDisk is the part of a Disk that detects and repairs corruption (ADR 24). Package disk documents it.
type RepairableDisk interface {
	Corruption() (count uint64, err error)
	CorruptionFound() <-chan struct{}
	Stopped() bool
	Scrub(ctx context.Context, interval time.Duration)
	ScrubStatus() (bytes int64, completed time.Time)
	ReadCorrupt(request []byte) ([]byte, error)
	Rebuild(ctx context.Context, peers []func(request []byte) ([]byte, error)) error
}

// DiskState is the applied index, the revisions and the totals that a Disk stores with each batch.
type DiskState struct {
	Index, Term uint64 // of the last applied entry
	Current     int64  // revision
	Compacted   int64  // the revision of the last compaction; -1: none
	Keys        int64  // number of keys at the current revision
	Bytes       int64  // the sum of Stored.Bytes of all versions that were ever added
}

// Stored is a version of a key as a Disk stores it. ModRevision and the sub-revision Sub identify the change. A
// tombstone has only those two fields, and Version 0.
type Stored struct {
	Version
	Sub    int32
	Length int // of the value, even if the value was not read
}

// storedBytes is the approximate on-disk overhead of a version, in addition to its key and value.
const storedBytes = 48

// Bytes returns the version's contribution to Store.Size, given the length of its key.
func (v *Stored) Bytes(key int) int64 { return storedBytes + int64(key) + int64(v.Length) }

// DiskChange is a new version of a key, and the previous version without its value. Before.ModRevision is 0 if there
// was none.
type DiskChange struct {
	Key         string
	Before, Now Stored
}

// DiskNote is a metadata record: a part of the state other than keys. An empty Value deletes the record.
type DiskNote struct {
	Name  string
	Value []byte
}

// DiskBatch holds the changes of one or more commands, in the order in which they were made.
type DiskBatch struct {
	Changes []DiskChange
	Notes   []DiskNote
	State   DiskState
}

// DiskReader reads what was committed before it was opened. Only one goroutine at a time may use it. The keys and
// values that it returns are valid until visit returns, or until its next method call.
//
// Key ranges are [from, end). An empty end means no upper bound. Values are read only if value is true.
type DiskReader interface {
	// Find returns the newest version of a key that is not newer than the revision, which may be a tombstone, and
	// false if there is none.
	Find(key string, revision int64, value bool) (Stored, bool, error)
	// Scan calls visit with each key that exists at the revision, in order, until visit returns false.
	Scan(from, end string, revision int64, value bool, visit func(key []byte, v *Stored) bool) error
	// Count counts the keys that exist at the revision.
	Count(from, end string, revision int64) (int64, error)
	// Versions calls visit with the versions of all keys, including tombstones, sorted by key and then oldest first,
	// until visit returns false. It skips those that were superseded at or before the floor, and for the first key
	// those before revision mod, sub-revision sub. It needs little memory, even for a key with millions of versions.
	Versions(floor int64, from string, mod int64, sub int32, value bool, visit func(key []byte, v *Stored) bool) error
	// Changes calls visit with the versions of the revisions [from, to], in revision order, until visit returns false.
	// Versions that Trim has removed are omitted.
	Changes(from, to int64, value bool, visit func(key []byte, v *Stored) bool) error
	// Events is Changes for the keys [key, end). before is the version that the key had at the revision before, with
	// its value if previous selects the key. Its Version is 0 if there is none, and at revision compacted. Some changes
	// of other keys may be visited too, with only now.ModRevision and now.Sub.
	Events(key, end string, from, to, compacted int64, previous func(key string) bool,
		visit func(key string, now, before *Stored) bool) error
	// Leased calls visit with the keys whose newest version is attached to the lease, in order and starting at from,
	// until visit returns false.
	Leased(lease int64, from string, visit func(key []byte) bool) error
	Close() error

	// The methods below read a whole store in the order of its files: see history_scan.go.

	// Walk calls visit with each key's versions after the floor, and its newest one at or before the floor, until visit
	// returns false. They are sorted by key and then newest first, include tombstones, and have no values.
	Walk(floor int64, visit func(key []byte, v *Stored) bool) error
	// Locate returns the handle of the value of the version that Walk is visiting, which is valid until the reader is
	// closed. If there is none, it sets the version's value instead.
	Locate() (keyorder.Handle, error)
	// Fetch reads a value, which is valid until the next call. It bypasses the block cache, so a block is decompressed
	// again unless its values are fetched consecutively.
	Fetch(h keyorder.Handle, length int) ([]byte, error)
	// NewFetcher lets another goroutine fetch values while this reader is in use. Locate must have returned a handle.
	NewFetcher() ValueFetcher
	// SortBytes is the size of the buffer in which the caller may sort.
	SortBytes() int
}

// ValueFetcher is the Fetch of a DiskReader, with its own buffers. It must be closed before the reader.
type ValueFetcher interface {
	Fetch(h keyorder.Handle, length int) ([]byte, error)
	Close() error
}
