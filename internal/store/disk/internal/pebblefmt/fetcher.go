package pebblefmt

import (
	"context"
	"reflect"
	"unsafe"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	sstblock "github.com/cockroachdb/pebble/v2/sstable/block"

	"github.com/balsa-raft/balsa/internal/store/keyorder"
)

// Pebble's compactions read values into reused buffers, past the block cache, but it has no such option for iterators.
// So a Fetcher takes the iterator's files from two private fields of Pebble's own fetcher. It only reads them.
var (
	mappingField = privateField[blob.ValueFetcher, blob.FileMapping]("fileMapping")
	readersField = privateField[blob.ValueFetcher, blob.ReaderProvider]("readerProvider")
)

// privateField returns a getter for a field of S, or nil unless S itself has one of that name and of type T. The offset
// of a field that S gets from an embedded struct is not an offset in S.
func privateField[S, T any](name string) func(*S) T {
	if reflect.TypeFor[S]().Kind() != reflect.Struct {
		return nil
	}
	field, ok := reflect.TypeFor[S]().FieldByName(name)
	if !ok || len(field.Index) != 1 || field.Type != reflect.TypeFor[T]() {
		return nil
	}
	return func(s *S) T { return *(*T)(unsafe.Add(unsafe.Pointer(s), field.Offset)) }
}

// BlobFiles is the blob files of an iterator, and of its clones. It is valid until they are closed.
type BlobFiles struct {
	mapping blob.FileMapping
	readers blob.ReaderProvider
}

// InBlobFile reports whether a value is in a blob file.
func InBlobFile(v pebble.LazyValue) bool { return fetcherOf(v) != nil }

func fetcherOf(v pebble.LazyValue) *blob.ValueFetcher {
	if v.Fetcher == nil {
		return nil
	}
	f, _ := v.Fetcher.Fetcher.(*blob.ValueFetcher)
	return f
}

// FilesOf returns the blob files of the iterator that has returned v. If ok is false, only v.Value can read the value.
func FilesOf(v pebble.LazyValue) (files BlobFiles, ok bool) {
	f := fetcherOf(v)
	if f == nil || mappingField == nil || readersField == nil {
		return files, false
	}
	files = BlobFiles{mappingField(f), readersField(f)}
	return files, files.mapping != nil && files.readers != nil
}

// HandleOf returns the location of a value that is InBlobFile.
func HandleOf(v pebble.LazyValue) keyorder.Handle {
	h := blob.DecodeHandleSuffix(v.ValueOrHandle)
	return keyorder.Handle{File: uint64(v.Fetcher.BlobFileID), Block: uint32(h.BlockID), Index: uint32(h.ValueID)}
}

// Fetcher reads values into its own buffers. A value is valid until the next call. It must not be copied after Init.
type Fetcher struct {
	fetcher blob.ValueFetcher
	buffers sstblock.BufferPool
}

// Init prepares a zero Fetcher.
func (f *Fetcher) Init(files BlobFiles) {
	f.buffers.Init(8) // Pebble's fetcher keeps a block of each of five files
	f.fetcher.Init(files.mapping, withBuffers(files.readers.GetValueReader, &f.buffers), sstblock.ReadEnv{})
}

// Value is v.Value, for a value that is InBlobFile.
func (f *Fetcher) Value(v pebble.LazyValue) ([]byte, error) {
	value, _, err := f.fetcher.FetchHandle(context.Background(), v.ValueOrHandle, v.Fetcher.BlobFileID,
		v.Fetcher.Attribute.ValueLen, nil)
	return value, err
}

// Fetch reads the value at a result of HandleOf.
func (f *Fetcher) Fetch(h keyorder.Handle) ([]byte, error) {
	at := blob.Handle{BlockID: blob.BlockID(h.Block), ValueID: blob.BlockValueID(h.Index)}
	setFileID(&at.BlobFileID, h.File)
	value, _, err := f.fetcher.Fetch(context.Background(), at.BlobFileID, at.BlockID, at.ValueID)
	return value, err
}

// setFileID is generic because Pebble does not export the type.
func setFileID[ID ~uint64](id *ID, file uint64) { *id = ID(file) }

// Close frees the buffers.
func (f *Fetcher) Close() error {
	err := f.fetcher.Close()
	f.buffers.Release()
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
