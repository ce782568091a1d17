package kv

// Disk keeps the state of a Store that is larger than memory: the versions of its keys, and what else is part of the
// state, as notes. Package kv/disk has one.
//
// One goroutine at a time calls Commit, one at a time calls Trim, and these two may run at the same time. All other
// methods may be called from any goroutine at any time. After an error of Commit, Sync or Trim the disk takes
// nothing more: what it holds is then as unknown as after a failed sync.
//
// The disk of package kv/disk also takes a large command in several batches. Any other Disk, or one that wraps it, gets
// each command in one batch, which must fit into memory.
type Disk interface {
	// State is what the last Commit has said of the state as a whole. A disk without any has revision 1, and is
	// compacted at -1.
	State() DiskState
	// Notes calls visit with all notes, in the order of their names. What visit is given is valid until it returns.
	Notes(visit func(name string, value []byte) error) error
	// Read returns a reader of what has been committed by now. A reader holds files and memory, so it is closed
	// soon: long reads take a new one every few thousand keys, and the versions keep them consistent.
	Read() (DiskReader, error)

	// Commit makes all of a batch part of the state at once. A crash takes back whole batches, the newest first, and
	// none that a Sync has made durable. The disk keeps nothing of the batch's memory. It may write the batch later,
	// and then an error is that of a later call.
	Commit(b *DiskBatch) error
	// Sync makes durable what has been committed by now. It fails if the disk is full or broken, and does not wait
	// for that to end.
	Sync() error
	// Trim removes versions that no read at the floor or later sees, in a step of about n versions. It reports
	// whether there are more. A tombstone goes with the versions before it, unless it was made at the floor. The
	// floor never falls.
	Trim(floor int64, n int) (more bool, err error)
	// Trimmed is the sum of Stored.Bytes of the versions that Trim has removed.
	Trimmed() int64

	// Successor returns an empty disk that can replace this one. It is the only one.
	Successor() (Disk, error)
	// Succeed makes a Successor durable, with all that was committed to it. From then on it is what a start opens.
	// The disk before it can still be read until it is closed. A Successor that is closed, or that a crash ends,
	// before it has succeeded leaves nothing.
	Succeed() error
	// Close ends the disk without a Sync. All readers have been closed before. The files of a disk that was
	// succeeded are removed.
	Close() error
}

// DiskState is what a Disk knows of the state as a whole.
type DiskState struct {
	Index, Term uint64 // the last entry of the log that is part of the state
	Current     int64  // revision
	Compacted   int64  // the revision of the last compaction; -1: none
	Keys        int64  // how many there are at the current revision
	Bytes       int64  // the sum of Stored.Bytes of all versions that were ever added
}

// Stored is a version of a key as a Disk has it: change Sub, counted from 0, of revision ModRevision. Of a delete there
// is only that, with Version 0.
type Stored struct {
	Version
	Sub    int32
	Length int // of the value, also where the value itself was not asked for
}

// storedBytes is about what a version takes on a disk besides its key and value.
const storedBytes = 48

// Bytes is what the version counts for in Store.Size, with a key of so many bytes.
func (v *Stored) Bytes(key int) int64 { return storedBytes + int64(key) + int64(v.Length) }

// DiskChange is a new version of a key, and what the version before it was, without the value. Before.ModRevision is
// 0 if there was none.
type DiskChange struct {
	Key         string
	Before, Now Stored
}

// DiskNote is a part of the state that is no key. Without a value it is removed.
type DiskNote struct {
	Name  string
	Value []byte
}

// DiskBatch is what some commands have changed. The changes are in the order in which they were made.
type DiskBatch struct {
	Changes []DiskChange
	Notes   []DiskNote
	State   DiskState
}

// DiskReader reads what had been committed when it was made. Only one goroutine at a time may use it. Keys and values
// that it gives are valid until visit returns, or until its next method is called.
//
// Keys are in [from, end). An empty end stands for no end. Values are read only where they are wanted.
type DiskReader interface {
	// Find returns the newest version of a key that is not newer than the revision, which may be a tombstone, and
	// false if there is none.
	Find(key string, revision int64, value bool) (Stored, bool, error)
	// Scan calls visit with each key that exists at the revision, in order, until visit returns false.
	Scan(from, end string, revision int64, value bool, visit func(key []byte, v *Stored) bool) error
	// Count counts the keys that exist at the revision.
	Count(from, end string, revision int64) (int64, error)
	// Versions calls visit with all versions of all keys, tombstones too, in the order of keys and then of age, the
	// oldest first, until visit returns false. Of the first key it leaves out what is older than change sub of
	// revision mod. It needs little memory, also for a key with millions of versions.
	Versions(from string, mod int64, sub int32, value bool, visit func(key []byte, v *Stored) bool) error
	// Changes calls visit with the versions that were made in the revisions from from to to, in the order in which they
	// were made, until visit returns false. Those that Trim has removed are not among them.
	Changes(from, to int64, value bool, visit func(key []byte, v *Stored) bool) error
	// Leased calls visit with the keys from a key on whose newest version is attached to a lease, in order, until
	// visit returns false.
	Leased(lease int64, from string, visit func(key []byte) bool) error
	Close() error
}
