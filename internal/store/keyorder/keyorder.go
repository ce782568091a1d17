// Package keyorder is the contract between packages kv and internal/store/disk for reading a whole store in the order
// of its files, and the in-memory sort that restores revision order.
package keyorder

// Handle locates a value in a blob file. The zero Handle means that the value is stored with its key.
type Handle struct {
	File         uint64
	Block, Index uint32
}

// Reader is an optional capability of a kv.DiskReader. Version is kv.Stored.
type Reader[Version any] interface {
	// Walk calls visit with each key's versions after the floor, and its newest one at or before the floor, until visit
	// returns false. They are sorted by key and then newest first, include tombstones, and have no values.
	Walk(floor int64, visit func(key []byte, v *Version) bool) error
	// Locate returns the handle of the value of the version that Walk is visiting, which is valid until the reader is
	// closed. If there is none, it sets the version's value instead.
	Locate() (Handle, error)
	// Fetch reads a value, which is valid until the next call. It bypasses the block cache, so a block is decompressed
	// again unless its values are fetched consecutively.
	Fetch(h Handle, length int) ([]byte, error)
	// VersionsSince is kv.DiskReader.Versions for only the versions that Walk would visit.
	VersionsSince(floor int64, from string, mod int64, sub int32, value bool, visit func([]byte, *Version) bool) error
	// SortBytes is the size of the buffer in which the caller may sort.
	SortBytes() int
}
