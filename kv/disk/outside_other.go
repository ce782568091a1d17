//go:build !cgo

package disk

// OutsideBytes is how much memory a disk takes that Go's garbage collector does not know of. Without cgo that is none.
func (o Options) OutsideBytes() int64 { return 0 }
