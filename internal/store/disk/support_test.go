package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	pebblerecord "github.com/cockroachdb/pebble/v2/record"
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/keyorder"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestAllFeaturesAreSupported: the linked Pebble passes the self-test with a store's options and order of keys.
func TestAllFeaturesAreSupported(t *testing.T) {
	if s := linkedPebble(); s != (pebblefmt.Support{}) {
		t.Errorf("%+v", s)
	}
}

var errBroken = pebblefmt.Unsupported("open", errors.New("test"))

// linkPebble replaces the result of the self-test. The test must not be parallel.
func linkPebble(t *testing.T, s pebblefmt.Support) {
	real := linkedPebble
	linkedPebble = func() pebblefmt.Support { return s }
	t.Cleanup(func() { linkedPebble = real })
}

func expectUnsupported(t *testing.T, what string, err error) {
	t.Helper()
	if !errors.Is(err, ErrUnsupportedPebble) || errors.Is(err, balsa.ErrCorrupt) {
		t.Errorf("%s: got %v, want ErrUnsupportedPebble", what, err)
	}
}

// expectUnchanged fails if do changes a file below dir.
func expectUnchanged(t *testing.T, dir string, do func()) {
	t.Helper()
	read := func() map[string]string {
		all := map[string]string{}
		noError(t, filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				var b []byte
				b, err = os.ReadFile(name)
				all[name] = string(b)
			}
			return err
		}))
		return all
	}
	before := read()
	if do(); !maps.Equal(before, read()) {
		t.Error("the files have changed")
	}
}

// expectNoOfflineResult fails unless the offline check and the salvage of the store in dir are unsupported.
func expectNoOfflineResult(t *testing.T, dir string) {
	t.Helper()
	var found error
	CheckFiles(dir+"/d", func(_ string, err error) { found = errors.Join(found, err) })
	expectUnsupported(t, "the check", found)
	target := openSmall(t, memfs.New(), "d")
	defer target.Close()
	_, err := Salvage(SalvageOptions{
		Source: dir + "/d/store-1", Temp: t.TempDir() + "/temp", Target: target, Progress: func(_, _ int64) {},
	})
	expectUnsupported(t, "the salvage", err)
}

// TestFailedSelfTest: each feature obeys its result.
func TestFailedSelfTest(t *testing.T) {
	t.Run("Store", func(t *testing.T) {
		s, dir := filledStore(t, 10, -1)
		noError(t, s.Close())
		linkPebble(t, pebblefmt.Support{Store: errBroken})
		expectUnchanged(t, dir, func() {
			_, err := Open(repairingOptions(nil, dir))
			expectUnsupported(t, "Open", err)
		})
	})
	t.Run("UncachedReads", func(t *testing.T) {
		s, _ := filledStore(t, 10, -1)
		locate := func() (handles, values int) {
			r, err := s.Read()
			noError(t, err)
			defer r.Close()
			noError(t, r.Walk(0, func(_ []byte, v *kv.Stored) bool {
				h, err := r.Locate()
				if h != (keyorder.Handle{}) {
					handles++
				} else if len(v.Value) == v.Length {
					values++
				}
				return err == nil
			}))
			return handles, values
		}
		if handles, values := locate(); handles != 5 || values != 5 {
			t.Errorf("with the feature: %d handles and %d values", handles, values)
		}
		linkPebble(t, pebblefmt.Support{UncachedReads: errBroken})
		if handles, values := locate(); handles != 0 || values != 10 {
			t.Errorf("without it: %d handles and %d values", handles, values)
		}
	})
	t.Run("Checkpoints", func(t *testing.T) {
		s, _ := filledStore(t, 10, -1)
		linkPebble(t, pebblefmt.Support{Checkpoints: errBroken})
		_, err := s.Checkpoint()
		expectUnsupported(t, "Checkpoint", err)
		noError(t, s.stopped())
	})
	t.Run("Rebuild", func(t *testing.T) {
		s, dir := filledStore(t, 10, -1)
		corruptMatching(t, dir, "*.blob", "flip", 40)
		s.report(scrubOnce(s))
		noError(t, s.Close())
		linkPebble(t, pebblefmt.Support{Rebuild: errBroken})
		s = openRepairing(t, nil, dir)
		expectUnchanged(t, dir, func() { expectUnsupported(t, "Rebuild", s.Rebuild(t.Context(), nil)) })
	})
	t.Run("Salvage", func(t *testing.T) {
		s, dir := filledStore(t, 10, -1)
		noError(t, s.Close())
		linkPebble(t, pebblefmt.Support{Salvage: errBroken})
		expectNoOfflineResult(t, dir)
	})
}

// editMatching replaces the content of the store's last file that matches a pattern.
func editMatching(t *testing.T, dir, pattern string, edit func([]byte) []byte) {
	names, _ := filepath.Glob(dir + "/d/store-1/" + pattern)
	b, err := os.ReadFile(names[len(names)-1])
	noError(t, errors.Join(err, os.WriteFile(names[len(names)-1], edit(b), 0o600)))
}

// TestUnknownManifestRecord: a later Pebble has written the store. The linked one calls the MANIFEST corrupt.
func TestUnknownManifestRecord(t *testing.T) {
	s, dir := filledStore(t, 10, -1)
	noError(t, s.Close())
	editMatching(t, dir, "MANIFEST-*", func(b []byte) []byte {
		buf := bytes.NewBuffer(b)
		w := pebblerecord.NewWriter(buf)
		_, err := w.WriteRecord([]byte{120, 1})
		noError(t, errors.Join(err, w.Close()))
		return buf.Bytes()
	})
	expectUnchanged(t, dir, func() {
		d, err := Open(repairingOptions(nil, dir))
		if expectUnsupported(t, "Open", err); err == nil {
			d.Close()
		}
		expectNoOfflineResult(t, dir)
	})
}

// setBlobIndexVersion gives the index of a blob file an unknown version, and a valid checksum.
func setBlobIndexVersion(b []byte) []byte {
	const footerBytes = 38
	footer := b[len(b)-footerBytes:]
	index := b[binary.LittleEndian.Uint64(footer[4:]) : len(b)-footerBytes]
	index[4]++
	sum := crc32.Checksum(index[:len(index)-4], castagnoli)
	binary.LittleEndian.PutUint32(index[len(index)-4:], (sum>>15|sum<<17)+0xa282ead8)
	return b
}

// TestUnknownBlobIndex: a file that cannot be verified counts neither as corrupt nor as verified.
func TestUnknownBlobIndex(t *testing.T) {
	s, dir := filledStore(t, 10, -1)
	editMatching(t, dir, "*.blob", setBlobIndexVersion)
	expectUnsupported(t, "the scrub", scrubOnce(s))
	if _, completed := s.ScrubStatus(); completed.UnixMilli() != 0 {
		t.Errorf("a scrub has completed at %v", completed)
	}
	c, err := s.Checkpoint()
	noError(t, err)
	expectUnsupported(t, "the checkpoint", c.Verify(c.Files()[1]))
	c.Close()
	if _, err := s.Corruption(); err != nil || s.Stopped() {
		t.Errorf("stopped: %v; the corruption is %v", s.Stopped(), err)
	}
	noError(t, s.Close())
	expectNoOfflineResult(t, dir)

	thinned := newThinnedStore(t, true)
	b, err := readFile(thinned.fs, thinned.blob, 1<<20)
	noError(t, errors.Join(err, writeFile(thinned.fs, thinned.blob, setBlobIndexVersion(b))))
	s = openRepairing(t, thinned.fs, "")
	isRewritten := thinned.rewrite(t, s)
	if _, err := s.Corruption(); isRewritten || err != nil || s.Stopped() {
		t.Errorf("rewritten: %v, stopped: %v: %v", isRewritten, s.Stopped(), err)
	}
}

// TestBrokenRewriteOrder: the store keeps running, without rewrites.
func TestBrokenRewriteOrder(t *testing.T) {
	for name, play := range map[string]func(*store){
		"it is not announced": func(s *store) {
			expectUnsupported(t, "the output", s.awaitWriting(pebblefmt.RewriteCategory))
		},
		"its output has another category": func(s *store) {
			s.rewrite.onBegin(pebble.BlobFileRewriteInfo{})
			noError(t, s.awaitWriting("other"))
			s.onRewriteEnd(pebble.BlobFileRewriteInfo{})
		},
	} {
		s, _ := filledStore(t, 10, -1)
		play(s)
		if _, err := s.Corruption(); s.garbageAllowed() != 1 || err != nil || s.Stopped() {
			t.Errorf("%s: the allowed garbage is %v, stopped: %v: %v", name, s.garbageAllowed(), s.Stopped(), err)
		}
	}
}

// TestBrokenCosts: a file of an unknown category is not throttled, and has all its bytes.
func TestBrokenCosts(t *testing.T) {
	s := openSmall(t, memfs.New(), "d")
	defer s.Close()
	noError(t, s.Sync())
	var now time.Duration
	r := s.pace.throttle
	r.now = func() time.Duration { now += time.Millisecond; return now }
	r.sleep = func(time.Duration) { t.Error("the write pauses") }
	r.adjust(0, 0, 0)
	r.recordWrite(0)
	const name, content = "d/store-1/000099.sst", "content"
	file, err := s.options().FS.Create(name, pebblevfs.DiskWriteCategory("renamed"))
	noError(t, err)
	_, err = io.WriteString(file, content)
	noError(t, errors.Join(err, file.Sync(), file.Close()))
	if b, err := readFile(s.dataDir.files, name, 100); err != nil || string(b) != content {
		t.Errorf("the file has %q: %v", b, err)
	}
}

// BenchmarkSelfTest measures what each process pays once, before it opens its first store.
func BenchmarkSelfTest(b *testing.B) {
	for b.Loop() {
		if s := selfTest(); s != (pebblefmt.Support{}) {
			b.Fatalf("%+v", s)
		}
	}
}
