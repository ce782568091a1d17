package pebblefmt

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestPebbleOpen: the self-test passes, leaves no goroutine, and waits for no timer.
func TestPebbleOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		if s := SelfTest(testOptions, testKeys(4)); s != (Support{}) || time.Since(start) > 0 {
			t.Errorf("%+v after %v", s, time.Since(start))
		}
	})
}

func TestBrokenOpen(t *testing.T) {
	for _, edit := range []func(*pebble.Options){
		func(o *pebble.Options) { o.L0CompactionThreshold, o.L0StopWritesThreshold = 2, 1 }, // it rejects the options
		func(o *pebble.Options) { o.ErrorIfExists = true },                                  // it does not reopen
		func(*pebble.Options) { panic("invariant") },
	} {
		options := func() *pebble.Options {
			o := testOptions()
			edit(o)
			return o
		}
		expectOff(t, SelfTest(options, testKeys(4)), "open", "Store")
	}
}

func TestPebbleLiveFiles(t *testing.T) { noError(t, largeSample(t).checkLiveFiles()) }

func TestBrokenLiveFiles(t *testing.T) {
	s := newSample(t)
	delete(s.live, s.first(BlobSuffix)) // a scrub would skip it
	expectOff(t, s.check(), "live files", "Store")
	s = newSample(t)
	s.live[s.first(TableSuffix)]++ // it would seem truncated
	expectOff(t, s.check(), "live files", "Store")
}

func TestPebbleManifestFsyncs(t *testing.T) {
	s := newSample(t)
	if err := s.checkFsyncs(); err != nil || len(s.syncedLater) < 2 {
		t.Errorf("after the marker, it is fsynced at %d: %v", s.syncedLater, err)
	}
}

func TestBrokenManifestFsyncs(t *testing.T) {
	for _, edit := range []func(*sample){
		func(s *sample) { s.syncedLater = s.syncedLater[1:] },
		func(s *sample) { s.syncedLater = nil },
		func(s *sample) {
			s.syncedLater = slices.Insert(s.syncedLater, 0, s.syncedAtMarker)
			s.syncedAtMarker = ChunkEnds(s.files[s.manifest])[0]
		},
	} {
		s := newSample(t)
		edit(s)
		expectOff(t, s.check(), "MANIFEST fsyncs", "Store")
	}
}

func TestPebblePrivateFields(t *testing.T) { noError(t, largeSample(t).checkFetched()) }

func TestBrokenPrivateFields(t *testing.T) {
	type same struct {
		_           int
		fileMapping blob.FileMapping
	}
	type renamed struct{ _ blob.FileMapping }
	type retyped struct{ fileMapping blob.ReaderProvider }
	type embedded struct {
		_ [4]int
		same
	}
	const name = "fileMapping"
	if privateField[same, blob.FileMapping](name) == nil {
		t.Error("the field is not found")
	}
	if privateField[renamed, blob.FileMapping](name) != nil || privateField[retyped, blob.FileMapping](name) != nil ||
		privateField[embedded, blob.FileMapping](name) != nil || privateField[*same, blob.FileMapping](name) != nil {
		t.Errorf("a getter would read other memory than that of %T, %T or %T", renamed{}, retyped{}.fileMapping,
			embedded{}.same.fileMapping)
	}

	if _, ok := FilesOf(pebble.LazyValue{Fetcher: &pebble.LazyFetcher{Fetcher: new(blob.ValueFetcher)}}); ok {
		t.Error("fields that are not set are used")
	}

	s := newSample(t) // the fields lead to other values
	s.fetched["key0000"] = s.fetched["key0001"]
	expectOff(t, s.check(), "private fields", "UncachedReads")

	field := mappingField
	defer func() { mappingField = field }()
	mappingField = nil
	expectOff(t, SelfTest(testOptions, testKeys(4)), "private fields", "UncachedReads")
}

func TestPebbleCheckpoint(t *testing.T) {
	s := newSample(t)
	noError(t, s.checkCheckpoint())
	if !slices.Contains(s.checkpoint.Metadata, s.manifest) {
		t.Errorf("it has only %v", s.checkpoint.Metadata)
	}
}

func TestBrokenCheckpoint(t *testing.T) {
	for _, edit := range []func(*Checkpoint){
		func(c *Checkpoint) { c.Tables = c.Tables[1:] },                       // a table is not pinned
		func(c *Checkpoint) { c.Metadata = append(c.Metadata, "000099.sst") }, // one is copied, into memory
		func(c *Checkpoint) { c.Metadata = append(c.Metadata, "CATALOG") },
	} {
		s := newSample(t)
		edit(&s.checkpoint)
		expectOff(t, s.check(), "checkpoint", "Checkpoints")
	}
}

func TestPebbleMissingFiles(t *testing.T) { noError(t, largeSample(t).checkMissingFiles()) }

func TestBrokenMissingFiles(t *testing.T) {
	for _, open := range []func(string) error{
		func(string) error { return fs.ErrInvalid }, // it does not open
		func(string) error { panic("a file is missing") },
	} {
		s := newSample(t)
		s.fs = hookedFS{FS: s.fs, open: open}
		expectOff(t, s.check(), "missing files", "Rebuild")
	}
}

// TestPebbleLastListing: the last listing of Open is the only one whose failure is hidden, and it loses no file.
func TestPebbleLastListing(t *testing.T) {
	var opens []bool
	for n, fired := 1, true; fired; n++ {
		s, calls := newSample(t), 0
		files := s.fs
		s.fs = hookedFS{FS: files, list: func(dir string) error {
			if calls++; calls == n {
				return syscall.EIO
			}
			return nil
		}}
		err := s.run(func(db *sampleDB) error { return s.fetch(db.DB) })
		if fired = calls >= n; fired {
			opens = append(opens, err == nil)
		}
		s.fs = files
		noError(t, errors.Join(s.readFiles(), s.checkFetched(), s.checkLiveFiles()))
	}
	if slices.Index(opens, true) != len(opens)-1 {
		t.Errorf("with each listing failing in turn, it opens: %v", opens)
	}
}

// TestBrokenLastListing: a Pebble that looks for its tables in that listing finds them.
func TestBrokenLastListing(t *testing.T) {
	s := newSample(t)
	var failing error
	files := &relistingFS{FS: hookedFS{FS: s.fs, list: func(string) error { return failing }}, dir: sampleDir}
	want, err := files.List(sampleDir)
	noError(t, err)
	options := s.fs.PathJoin(sampleDir, s.matching(optionsPrefix + "*")[0])
	noError(t, files.Rename(options, options+"0"))
	failing = syscall.EIO
	if got, err := files.List(sampleDir); err != nil || !slices.Equal(got, want) {
		t.Errorf("it lists %v instead of %v: %v", got, want, err)
	}
	files.end()
	if _, err := files.List(sampleDir); err == nil {
		t.Error("after Open, the error is still hidden")
	}
}

func TestPebbleErrorText(t *testing.T) {
	s := newSample(t)
	name := s.first(TableSuffix)
	file, err := s.fs.Create(s.fs.PathJoin(sampleDir, name), vfs.WriteCategoryUnspecified)
	noError(t, err)
	_, err = file.Write(make([]byte, len(s.files[name])))
	noError(t, errors.Join(err, file.Close()))
	err = s.run(func(db *sampleDB) error {
		_, err := db.SSTables(pebble.WithProperties())
		return err
	})
	if err == nil {
		t.Fatal("a table of zeros is read")
	}
	if got, ok := TableOf(err); !ok || got != name {
		t.Errorf("got %q, want %s, from: %v", got, name, err)
	}
}

func TestBrokenErrorText(t *testing.T) {
	for _, text := range []string{"12: invalid table", "table 000012 is invalid", "backing file L0.12"} {
		if name, ok := TableOf(errors.New(text)); ok {
			t.Errorf("%q names %s", text, name)
		}
	}
}
