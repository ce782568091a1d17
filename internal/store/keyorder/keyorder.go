// Package keyorder helps to read a whole store in the order of its files: it has the location of a value, and the
// in-memory sort that restores revision order.
package keyorder

// Handle locates a value in a blob file. The zero Handle means that the value is stored with its key.
type Handle struct {
	File         uint64
	Block, Index uint32
}
