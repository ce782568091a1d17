package pebblefmt

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/base/bounded"
)

// sample is the database of a SelfTest, and what Pebble did with it.
type sample struct {
	options func() *pebble.Options
	keys    [][]byte

	fs      vfs.FS // in memory
	decoder *Decoder
	values  map[string][]byte // of the keys that exist

	files    map[string][]byte // after Close, by name
	manifest string            // the one in use
	live     map[string]int64

	// The fsynced lengths of the last MANIFEST: when a marker named it, and after each later fsync.
	syncedAtMarker int
	syncedLater    []int

	fetched  map[string][]byte // the values that a Fetcher has read
	errFetch error

	checkpoint    Checkpoint
	errCheckpoint error
}

const (
	sampleDir = "sample"
	// Values of this size and more go to blob files.
	sampleBlobValueBytes = 128
	// sampleFileBytesMax is far more than any of its files has.
	sampleFileBytesMax = 16 << 20
)

// take writes the database. It has a restart, a compaction, overwritten and deleted keys, and short and long values.
func (s *sample) take() error {
	s.fs, s.values, s.decoder = vfs.NewMem(), map[string][]byte{}, NewDecoder(s.options().Comparer)
	err := s.run(func(db *sampleDB) error { return db.write(s.keys, 'a') })
	if err != nil {
		return err
	}
	err = s.run(func(db *sampleDB) error {
		err := db.write(s.keys[1:3], 'b')
		if err == nil {
			err = db.Compact(db.ctx, s.keys[0], s.keys[len(s.keys)-1], false)
		}
		if delete(s.values, string(s.keys[2])); err == nil {
			err = cmp.Or(db.Delete(s.keys[2], pebble.NoSync), db.write(s.keys[:1], 'c'))
		}
		if err != nil {
			return err
		}
		AwaitDeletions(db.DB)
		s.checkpoint, s.errCheckpoint = db.pins.Checkpoint(db.DB)
		s.errFetch = catchPanic(func() error { return s.fetch(db.DB) })
		s.live, err = LiveFiles(db.DB)
		return err
	})
	if err != nil {
		return err
	}
	return s.readFiles()
}

// sampleDB is the open database. ctx ends with the first error in the background, after which Pebble retries forever.
type sampleDB struct {
	*pebble.DB
	sample *sample
	pins   *Pins
	ctx    context.Context
}

// run opens the database as a store does, calls do, and closes it.
func (s *sample) run(do func(*sampleDB) error) (err error) {
	o, ctx := s.newOptions()
	db := &sampleDB{sample: s, ctx: ctx}
	o.FS = &fsyncRecorder{FS: o.FS, sample: s}
	if db.DB, db.pins, err = Open(sampleDir, o, true); err != nil {
		return err
	}
	return cmp.Or(do(db), db.Close(), context.Cause(ctx))
}

func (s *sample) newOptions() (*pebble.Options, context.Context) {
	ctx, fail := context.WithCancelCause(context.Background())
	o := s.options()
	o.FS, o.Logger, o.MemTableSize, o.CacheSize = s.fs, sampleLogger{fail}, 64<<10, 1<<20
	o.DisableAutomaticCompactions, o.DisableTableStats = true, true
	o.EventListener = &pebble.EventListener{
		BackgroundError: fail, DataCorruption: func(c pebble.DataCorruptionInfo) { fail(c.Details) },
	}
	o.Experimental.ValueSeparationPolicy = func() pebble.ValueSeparationPolicy {
		return pebble.ValueSeparationPolicy{
			Enabled: true, MinimumSize: sampleBlobValueBytes, MaxBlobReferenceDepth: 10, TargetGarbageRatio: 1,
		}
	}
	return o, ctx
}

// sampleLogger replaces Pebble's logger, which would end the process.
type sampleLogger struct{ fail func(error) }

func (sampleLogger) Infof(string, ...any)                {}
func (sampleLogger) Errorf(string, ...any)               {}
func (l sampleLogger) Fatalf(format string, args ...any) { l.fail(fmt.Errorf(format, args...)) }

// write sets keys and flushes them. The long values have one length, so that only their content tells them apart.
func (db *sampleDB) write(keys [][]byte, round byte) error {
	for i, key := range keys {
		value := bytes.Repeat([]byte{round, byte(i)}, []int{sampleBlobValueBytes, sampleBlobValueBytes, 5}[i%3])
		if err := db.Set(key, value, pebble.NoSync); err != nil {
			return err
		}
		db.sample.values[string(key)] = value
	}
	flushed, err := db.AsyncFlush()
	if err != nil {
		return err
	}
	select {
	case <-flushed:
	case <-db.ctx.Done():
	}
	return context.Cause(db.ctx)
}

// fetch reads all values that a Fetcher can, in both of its ways.
func (s *sample) fetch(db *pebble.DB) error {
	it, err := db.NewIter(nil)
	if err != nil {
		return err
	}
	defer it.Close()
	s.fetched = map[string][]byte{}
	for valid := it.First(); valid; valid = it.Next() {
		files, ok := FilesOf(it.LazyValue())
		if !ok {
			continue
		}
		var f Fetcher
		f.Init(files)
		value, errValue := f.Value(it.LazyValue())
		value = bytes.Clone(value)
		again, errAgain := f.Fetch(HandleOf(it.LazyValue()))
		if bytes.Equal(value, again) {
			s.fetched[string(it.Key())] = value
		}
		if err := errors.Join(errValue, errAgain, f.Close()); err != nil {
			return err
		}
	}
	return it.Error()
}

func (s *sample) readFiles() (err error) {
	if s.manifest, err = CurrentManifest(s.fs, sampleDir); err != nil {
		return err
	}
	names, err := s.fs.List(sampleDir)
	s.files = map[string][]byte{}
	for _, name := range names {
		file, err := s.fs.Open(s.fs.PathJoin(sampleDir, name))
		if err != nil {
			return err
		}
		s.files[name], err = bounded.ReadAll(file, name, 0, sampleFileBytesMax)
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	return err
}

// fsyncRecorder fills sample.syncedAtMarker and sample.syncedLater.
type fsyncRecorder struct {
	vfs.FS

	mu     sync.Mutex
	sample *sample
}

func (r *fsyncRecorder) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	file, err := r.FS.Create(name, category)
	switch s := r.sample; {
	case err != nil:
	case IsManifest(name):
		s.syncedAtMarker, s.syncedLater = 0, nil
		file = &recordedManifest{File: file, recorder: r}
	case strings.HasPrefix(r.PathBase(name), ManifestMarkerPrefix) && len(s.syncedLater) > 0:
		s.syncedAtMarker, s.syncedLater = slices.Max(s.syncedLater), nil
	}
	return file, err
}

// recordedManifest records only Sync. That is how a store learns up to where it can verify the MANIFEST.
type recordedManifest struct {
	vfs.File
	recorder *fsyncRecorder
	written  int
}

func (f *recordedManifest) Write(b []byte) (int, error) {
	f.written += len(b)
	return f.File.Write(b)
}

func (f *recordedManifest) Sync() error {
	f.recorder.mu.Lock()
	defer f.recorder.mu.Unlock()
	f.recorder.sample.syncedLater = append(f.recorder.sample.syncedLater, f.written)
	return f.File.Sync()
}

var errLost = errors.New("the file is lost")

// withoutBlobs is the file system of a store that has lost its blob files.
type withoutBlobs struct{ vfs.FS }

func isBlob(name string) bool { return strings.HasSuffix(name, BlobSuffix) }

func (w withoutBlobs) List(dir string) ([]string, error) {
	names, err := w.FS.List(dir)
	return slices.DeleteFunc(names, isBlob), err
}

func (w withoutBlobs) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if isBlob(name) {
		return nil, errLost
	}
	return w.FS.Open(name, opts...)
}
