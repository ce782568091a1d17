package disk

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/store/keyorder"
)

// An uncachedValues keeps up to eight of Pebble's buffers, each as large as a value that it has read. No memory budget
// covers them, and with cgo the garbage collector does not count them. So only a few readers may hold long values in
// them. The others take turns to copy each to the Go heap, which is slower by a third.
const (
	longValueBytesMin = 128 << 10
	// With values of 1.5 MiB, a reader that holds its buffers may take 12 MiB, and one that copies 3 MiB.
	cacheBytesPerHolder, cacheBytesPerCopy = 16 << 20, 8 << 20
)

// longReads has the semaphores that bound the buffers of long values.
type longReads struct {
	holders chan struct{} // held until the reader is closed; nothing waits for it, as a client may delay that
	copies  chan struct{} // held for one read
}

func newLongReads(cacheBytes int64) longReads {
	return longReads{
		holders: make(chan struct{}, max(cacheBytes/cacheBytesPerHolder, 1)),
		copies:  make(chan struct{}, max(cacheBytes/cacheBytesPerCopy, 2)),
	}
}

// mayHold reports whether u may read a value of this length into its own buffers.
func (u *uncachedValues) mayHold(length int) bool {
	if length < longValueBytesMin || u.holdsBuffers {
		return true
	}
	select {
	case u.long.holders <- struct{}{}:
		u.holdsBuffers = true
	default:
	}
	return u.holdsBuffers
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
