//go:build !cgo

package disk

// OutsideBytes returns how much memory a disk allocates outside the Go heap. Without cgo, that is zero.
func (o Options) OutsideBytes() int64 { return 0 }
