package disk

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/store/keyorder"
)

// An uncachedValues keeps up to eight of Pebble's buffers, each as large as a value that it has read. No memory budget
// covers them, and with cgo the garbage collector does not count them. So only a few readers may keep long values. The
// others take turns to copy each to the Go heap, which is slower by a third.
const (
	longValueBytesMin = 128 << 10
	// With values of 1.5 MiB, a reader that keeps its buffers may hold 12 MiB, and one that copies 3 MiB.
	cacheBytesPerKeeper, cacheBytesPerCopy = 16 << 20, 8 << 20
)

// longReads has the semaphores that bound the buffers of long values.
type longReads struct {
	keepers chan struct{} // nothing waits for this one, because its holder may be waiting for a client
	copies  chan struct{} // held for one read
}

func newLongReads(cacheBytes int64) longReads {
	return longReads{
		keepers: make(chan struct{}, max(cacheBytes/cacheBytesPerKeeper, 1)),
		copies:  make(chan struct{}, max(cacheBytes/cacheBytesPerCopy, 2)),
	}
}

// mayKeep reports whether u may read a value of this length into its own buffers.
func (u *uncachedValues) mayKeep(length int) bool {
	if length < longValueBytesMin || u.isKeeper {
		return true
	}
	select {
	case u.long.keepers <- struct{}{}:
		u.isKeeper = true
	default:
	}
	return u.isKeeper
}

// copyValue reads a value, and frees Pebble's buffers at once. The result is valid until the next call.
func (u *uncachedValues) copyValue(h keyorder.Handle, length int) ([]byte, error) {
	u.long.copies <- struct{}{}
	defer func() { <-u.long.copies }()
	once := u.sibling()
	value, err := once.fetchIntoBuffers(h, length)
	u.copied = append(u.copied[:0], value...)
	return u.copied, errors.Join(err, wrap(once.close()))
}
