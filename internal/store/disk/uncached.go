package disk

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
)

// A store whose values exceed the block cache reads large ones into reused buffers. Through the cache, each would be
// allocated, evict another block, and be collected, which takes as long as reading and decompressing it.
// So they go through a pebblefmt.Fetcher, if the linked Pebble allows that.

// uncachedBytesMin is the value length from which a block holds too few other values to be worth caching.
const uncachedBytesMin = blockBytes / 4

// uncachedValues reads the values of a reader's iterators, which all have the same files. It is closed before them.
type uncachedValues struct {
	files   pebblefmt.BlobFiles
	fetcher pebblefmt.Fetcher

	long         longReads
	holdsBuffers bool   // it counts in long.holders
	copied       []byte // the result of copyValue
}

// largeValue is v.Value. The result is valid until the next call.
func (r *reader) largeValue(v pebble.LazyValue) ([]byte, error) {
	if !r.openUncached(v) {
		value, _, err := v.Value(nil)
		return value, err
	}
	if length := int(v.Fetcher.Attribute.ValueLen); !r.uncached.mayHold(length) {
		return r.uncached.copyValue(pebblefmt.HandleOf(v), length)
	}
	return r.uncached.fetcher.Value(v)
}

// openUncached reports whether r.uncached can read the value, and opens it if so.
func (r *reader) openUncached(v pebble.LazyValue) bool {
	if isInBlob := pebblefmt.InBlobFile(v); !isInBlob || r.uncached != nil {
		return isInBlob
	}
	if linkedPebble().UncachedReads != nil {
		return false
	}
	files, ok := pebblefmt.FilesOf(v)
	if ok {
		r.uncached = newUncachedValues(files, r.s.dataDir.longReads)
	}
	return ok
}

// spareUncachedValues saves each read of a single key an allocation of several KiB.
var spareUncachedValues = sync.Pool{New: func() any { return new(uncachedValues) }}

func newUncachedValues(files pebblefmt.BlobFiles, long longReads) *uncachedValues {
	u := spareUncachedValues.Get().(*uncachedValues)
	u.files, u.long = files, long
	u.fetcher.Init(files)
	return u
}

// sibling returns another reader of the same files, with its own buffers.
func (u *uncachedValues) sibling() *uncachedValues {
	return newUncachedValues(u.files, u.long)
}

// close must be called once: another reader may get u afterwards.
func (u *uncachedValues) close() error {
	if u == nil {
		return nil
	}
	err := u.fetcher.Close()
	if u.holdsBuffers {
		<-u.long.holders
	}
	*u = uncachedValues{}
	spareUncachedValues.Put(u)
	return err
}
