//go:build cgo

package disk

// OutsideBytes is how much memory a disk takes that Go's garbage collector does not know of. In a program that was
// built with cgo that is its cache and its memtables.
func (o Options) OutsideBytes() int64 { return o.pebbleCacheBytes() }
