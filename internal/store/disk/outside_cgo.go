//go:build cgo

package disk

// OutsideBytes returns how much memory a disk allocates outside the Go heap. In a binary built with cgo, that is its
// block cache and its memtables.
func (o Options) OutsideBytes() int64 { return o.pebbleCacheBytes() }
