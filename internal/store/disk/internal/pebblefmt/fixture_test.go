package pebblefmt

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"
)

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testOptions has small blocks, so that a table with few keys has an index of two levels.
func testOptions() *pebble.Options {
	o := &pebble.Options{Comparer: pebble.DefaultComparer, FormatMajorVersion: Format, DisableWAL: true}
	for i := range o.Levels {
		o.Levels[i].BlockSize, o.Levels[i].IndexBlockSize, o.Levels[i].FilterPolicy = 512, 128, bloom.FilterPolicy(10)
	}
	return o
}

func testKeys(n int) (keys [][]byte) {
	for i := range n {
		keys = append(keys, fmt.Appendf(nil, "key%04d", i))
	}
	return keys
}

// newSample returns the database of a self-test.
func newSample(t testing.TB) *sample {
	s := &sample{options: testOptions, keys: testKeys(5)}
	noError(t, s.take())
	return s
}

// largeSample returns a database with what that of a self-test lacks: many blocks, and a rewritten blob file. All long
// values have one length, so that only their content shows a wrong handle.
func largeSample(t testing.TB) *sample {
	s := &sample{options: testOptions, keys: testKeys(300), fs: vfs.NewMem(), values: map[string][]byte{}}
	s.decoder = NewDecoder(pebble.DefaultComparer)
	o, _ := s.newOptions()
	rewritten := make(chan error, 100)
	o.MemTableSize, o.DisableAutomaticCompactions, o.DisableTableStats = 1<<20, false, false
	o.EventListener.BlobFileRewriteEnd = func(info pebble.BlobFileRewriteInfo) { rewritten <- info.Err }
	o.Experimental.ValueSeparationPolicy = func() pebble.ValueSeparationPolicy {
		return pebble.ValueSeparationPolicy{
			Enabled: true, MinimumSize: sampleBlobValueBytes, MaxBlobReferenceDepth: 10, TargetGarbageRatio: 0.1,
		}
	}
	db, _, err := Open(sampleDir, o, false)
	noError(t, err)
	random := rand.NewChaCha8([32]byte{})
	for i, key := range s.keys {
		value := make([]byte, []int{200, 200, 200, 50}[i%4])
		random.Read(value)
		s.values[string(key)] = value
		noError(t, db.Set(key, value, pebble.NoSync))
	}
	noError(t, db.Flush())
	for i, key := range s.keys {
		if i%3 == 0 || i > 100 && i < 150 {
			delete(s.values, string(key))
			noError(t, db.Delete(key, pebble.NoSync))
		}
	}
	noError(t, errors.Join(db.Flush(), db.Compact(t.Context(), []byte("a"), []byte("z"), false)))
	select {
	case err := <-rewritten:
		noError(t, err)
	case <-time.After(time.Minute):
		t.Fatal("the blob file is not rewritten")
	}
	noError(t, db.Close())
	noError(t, s.run(func(db *sampleDB) (err error) { // it removes the obsolete files
		s.errFetch = s.fetch(db.DB)
		s.live, err = LiveFiles(db.DB)
		return err
	}))
	noError(t, s.readFiles())
	return s
}

// first returns the name of the first table or blob file.
func (s *sample) first(suffix string) string { return s.matching("*" + suffix)[0] }

func fileOf(b []byte) File { return File{bytes.NewReader(b), int64(len(b))} }

// seal gives a block of a file the checksum of its content.
func seal(file []byte, h Block) {
	end := h.Offset + h.Length + 1
	binary.LittleEndian.PutUint32(file[end:], maskChecksum(crc32.Checksum(file[h.Offset:end], castagnoli)))
}

// sealChunk does the same for the chunk at the start of b.
func sealChunk(b []byte) {
	binary.LittleEndian.PutUint32(b, maskChecksum(crc32.Checksum(b[6:chunkBytes(b)], castagnoli)))
}

// expectUnsupported fails unless err names the assumption, and does not claim corruption.
func expectUnsupported(t *testing.T, err error, assumption string) {
	t.Helper()
	if !errors.Is(err, ErrUnsupported) || errors.As(err, new(*InvalidError)) ||
		!strings.Contains(err.Error(), "("+assumption+": ") {
		t.Errorf("got %v, want ErrUnsupported for %q", err, assumption)
	}
}

// expectOff fails unless a self-test has switched off exactly one feature for the assumption, or all for "Store".
func expectOff(t *testing.T, s Support, assumption, feature string) {
	t.Helper()
	for name, err := range map[string]error{
		"Store": s.Store, "UncachedReads": s.UncachedReads, "Checkpoints": s.Checkpoints, "Rebuild": s.Rebuild,
		"Salvage": s.Salvage,
	} {
		if slices.Contains([]string{name, "Store"}, feature) {
			expectUnsupported(t, err, assumption)
		} else if err != nil {
			t.Errorf("%s is off, too: %v", name, err)
		}
	}
}

// hookedFS calls its hooks before the operations. They may be nil.
type hookedFS struct {
	vfs.FS
	list, open func(name string) error
}

func (h hookedFS) List(dir string) ([]string, error) {
	if h.list != nil {
		if err := h.list(dir); err != nil {
			return nil, err
		}
	}
	return h.FS.List(dir)
}

func (h hookedFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if h.open != nil {
		if err := h.open(name); err != nil {
			return nil, err
		}
	}
	return h.FS.Open(name, opts...)
}
