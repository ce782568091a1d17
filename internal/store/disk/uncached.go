package disk

import (
	"context"
	"reflect"
	"sync"
	"unsafe"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	sstblock "github.com/cockroachdb/pebble/v2/sstable/block"
)

// A store whose values exceed the block cache reads large ones into reused buffers. Through the cache, each would be
// allocated, evict another block, and be collected, which takes as long as reading and decompressing it.
//
// Pebble does the same for compactions, but has no option for iterators. So uncachedValues takes the iterator's files
// from two private fields. If a later Pebble removes them, values are read through the cache, and a test fails.

// uncachedBytesMin is the value length from which a block holds too few other values to be worth caching.
const uncachedBytesMin = blockBytes / 4

var filesField, readersField = fetcherField[blob.FileMapping]("fileMapping"),
	fetcherField[blob.ReaderProvider]("readerProvider")

// fetcherField returns a getter for a private field, or nil if there is none of that name and type.
func fetcherField[T any](name string) func(*blob.ValueFetcher) T {
	field, ok := reflect.TypeFor[blob.ValueFetcher]().FieldByName(name)
	if !ok || field.Type != reflect.TypeFor[T]() {
		return nil
	}
	return func(f *blob.ValueFetcher) T { return *(*T)(unsafe.Add(unsafe.Pointer(f), field.Offset)) }
}

// uncachedValues reads the values of a reader's iterators, which all have the same files. It is closed before them.
type uncachedValues struct {
	files   blob.FileMapping
	readers blob.ReaderProvider
	fetcher blob.ValueFetcher
	buffers sstblock.BufferPool

	long     longReads
	isKeeper bool   // it counts in long.keepers
	copied   []byte // the result of copyValue
}

// blobFetcher returns nil unless the value is in a blob file.
func blobFetcher(v pebble.LazyValue) *blob.ValueFetcher {
	if v.Fetcher == nil {
		return nil
	}
	f, _ := v.Fetcher.Fetcher.(*blob.ValueFetcher)
	return f
}

// largeValue is v.Value. The result is valid until the next call.
func (r *reader) largeValue(v pebble.LazyValue) ([]byte, error) {
	if !r.openUncached(v) {
		value, _, err := v.Value(nil)
		return value, err
	}
	if length := int(v.Fetcher.Attribute.ValueLen); !r.uncached.mayKeep(length) {
		return r.uncached.copyValue(handleOf(v), length)
	}
	value, _, err := r.uncached.fetcher.FetchHandle(context.Background(), v.ValueOrHandle, v.Fetcher.BlobFileID,
		v.Fetcher.Attribute.ValueLen, nil)
	return value, err
}

// openUncached reports whether r.uncached can read the value, and opens it if so.
func (r *reader) openUncached(v pebble.LazyValue) bool {
	fetcher := blobFetcher(v)
	if fetcher == nil || filesField == nil || readersField == nil {
		return false
	}
	if r.uncached == nil {
		r.uncached = newUncachedValues(filesField(fetcher), readersField(fetcher), r.s.dataDir.longReads)
	}
	return true
}

// spareUncachedValues saves each read of a single key an allocation of several KiB.
var spareUncachedValues = sync.Pool{New: func() any { return new(uncachedValues) }}

func newUncachedValues(files blob.FileMapping, readers blob.ReaderProvider, long longReads) *uncachedValues {
	u := spareUncachedValues.Get().(*uncachedValues)
	u.files, u.readers, u.long = files, readers, long
	u.buffers.Init(8) // a fetcher keeps a block of each of five files
	u.fetcher.Init(files, withBuffers(readers.GetValueReader, &u.buffers), sstblock.ReadEnv{})
	return u
}

// sibling returns another reader of the same files, with its own buffers.
func (u *uncachedValues) sibling() *uncachedValues {
	return newUncachedValues(u.files, u.readers, u.long)
}

// close must be called once: another reader may get u afterwards.
func (u *uncachedValues) close() error {
	if u == nil {
		return nil
	}
	err := u.fetcher.Close()
	u.buffers.Release()
	if u.isKeeper {
		<-u.long.keepers
	}
	*u = uncachedValues{}
	spareUncachedValues.Put(u)
	return err
}

// readerProvider is a blob.ReaderProvider. It is generic because Pebble does not export the type of a file's number.
type readerProvider[N any] func(context.Context, N) (blob.ValueReader, func(), error)

func (p readerProvider[N]) GetValueReader(ctx context.Context, file N) (blob.ValueReader, func(), error) {
	return p(ctx, file)
}

func withBuffers[N any](get readerProvider[N], buffers *sstblock.BufferPool) readerProvider[N] {
	return func(ctx context.Context, file N) (blob.ValueReader, func(), error) {
		r, release, err := get(ctx, file)
		if err != nil {
			return nil, nil, err
		}
		return bufferedReader{r, buffers}, release, nil
	}
}

// bufferedReader reads value blocks into a buffer pool, so that only a file's index is cached.
type bufferedReader struct {
	blob.ValueReader
	buffers *sstblock.BufferPool
}

func (r bufferedReader) ReadValueBlock(
	ctx context.Context, env sstblock.ReadEnv, file objstorage.ReadHandle, block sstblock.Handle,
) (sstblock.BufferHandle, error) {
	env.BufferPool = r.buffers
	return r.ValueReader.ReadValueBlock(ctx, env, file, block)
}
