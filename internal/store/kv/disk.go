package kv

// Disk is the storage backend of a Store that is larger than memory. It holds the versions of the keys, and the rest of
// the state as metadata records, called notes. Package internal/store/disk implements it.
//
// One goroutine at a time calls Commit, one at a time calls Trim, and these two may run concurrently. All other methods
// may be called from any goroutine at any time. After an error of Commit, Sync or Trim the disk accepts no more writes:
// its contents are unknown, as after a failed fsync.
//
// The disk of package internal/store/disk also accepts a large command in several batches. Any other Disk, including a
// wrapper around that one, gets each command in one batch, which must fit into memory.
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
	// Sync makes everything committed so far durable. If the disk is full or broken, it fails instead of waiting.
	Sync() error
	// Trim removes up to about n versions that no read at the floor or later sees, and reports whether more remain. A
	// tombstone is removed with the versions before it, unless it is exactly at the floor. The floor never decreases.
	Trim(floor int64, n int) (more bool, err error)
	// Trimmed is the sum of Stored.Bytes of the versions that Trim has removed.
	Trimmed() int64

	// Successor returns an empty disk that can replace this one. There is at most one successor at a time.
	Successor() (Disk, error)
	// Succeed makes a Successor durable, with everything committed to it, and makes it the disk that the next start
	// opens. Its predecessor remains readable until it is closed. A Successor leaves no files behind if it is closed,
	// or the process crashes, before Succeed.
	Succeed() error
	// Close closes the disk without a Sync. All readers must be closed first. If a successor has replaced the disk, its
	// files are removed.
	Close() error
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
	// Versions calls visit with all versions of all keys, including tombstones, sorted by key and then oldest first,
	// until visit returns false. For the first key it skips versions before revision mod, sub-revision sub. It needs
	// little memory, even for a key with millions of versions.
	Versions(from string, mod int64, sub int32, value bool, visit func(key []byte, v *Stored) bool) error
	// Changes calls visit with the versions of the revisions [from, to], in revision order, until visit returns false.
	// Versions that Trim has removed are omitted.
	Changes(from, to int64, value bool, visit func(key []byte, v *Stored) bool) error
	// Leased calls visit with the keys whose newest version is attached to the lease, in order and starting at from,
	// until visit returns false.
	Leased(lease int64, from string, visit func(key []byte) bool) error
	Close() error
}
