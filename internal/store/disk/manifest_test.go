package disk

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	pebblerecord "github.com/cockroachdb/pebble/v2/record"

	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// manifestOf returns a file with these records as Pebble writes it, and where the last one starts.
func manifestOf(records ...[]byte) (b []byte, last int) {
	var buf bytes.Buffer
	w := pebblerecord.NewWriter(&buf)
	for _, r := range records {
		last = buf.Len()
		w.WriteRecord(r)
		w.Flush()
	}
	return buf.Bytes(), last
}

func scanned(b []byte) manifestScan {
	m, _ := scanManifest(bytes.NewReader(b)) // no I/O errors
	return m
}

// TestManifestScan: a flipped bit before the last record counts as corruption, and a torn write never does.
func TestManifestScan(t *testing.T) {
	lookalike, _ := manifestOf([]byte("a key that looks like a record"))
	text := func(n int) []byte { return bytes.Repeat([]byte("x"), n) }
	for _, records := range [][][]byte{
		{text(30), text(100), text(1), append(lookalike, text(40)...)},
		{text(manifestBlockBytes - 10), text(70_000), text(50), text(70_000)},
	} {
		b, last := manifestOf(records...)
		if m := scanned(b); m != (manifestScan{records: 4, end: int64(len(b))}) {
			t.Fatalf("intact: %+v", m)
		}
		step := 1 + len(b)/300
		for i := 0; i < last; i += step {
			for bit := range 8 {
				b[i] ^= 1 << bit
				if m := scanned(b); !m.corrupt && (m.torn || m.records != 4) { // padding has no checksum
					t.Fatalf("bit %d at %d of %d: %+v", bit, i, len(b), m)
				}
				b[i] ^= 1 << bit
			}
		}
		for i := last + 1; i < len(b); i += step {
			hole := bytes.Clone(b)
			clear(hole[max(i, last+chunkHeaderBytes):min(i+512, len(b))])
			for _, torn := range [][]byte{b[:i], hole} {
				if m := scanned(torn); m != (manifestScan{records: 3, end: int64(last), torn: true}) {
					t.Fatalf("torn at %d of %d: %+v", i, len(b), m)
				}
			}
		}
	}
}

func FuzzManifestScan(f *testing.F) {
	b, _ := manifestOf([]byte("one"), []byte("two"))
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		if m := scanned(b); m.end > int64(len(b)) {
			t.Errorf("%+v of %d bytes", m, len(b))
		}
	})
}

// TestManifestWithoutSequenceNumber: after a restart the MANIFEST starts with a snapshot record that is unusable alone.
func TestManifestWithoutSequenceNumber(t *testing.T) {
	p := newModelTest(t, 1)
	for range 2 {
		p.batch()
		p.must(errors.Join(p.d.Sync(), p.d.Close()))
		p.open()
	}
	p.must(p.d.Close())
	names, err := p.fs.List("d/store-1")
	p.must(err)
	var name string
	for _, n := range names {
		if strings.HasPrefix(n, "MANIFEST-") {
			name = "d/store-1/" + n
		}
	}
	f, err := p.fs.Open(name)
	p.must(err)
	b, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<20))
	p.must(errors.Join(err, f.Truncate(int64(chunkBytes(b)))))
	_, err = Open(Options{Dir: "d", FS: p.fs})
	if !errors.Is(err, errCorrupt) || !strings.Contains(err.Error(), name) {
		t.Errorf("it opens with %v", err)
	}
}

// TestOpenChangesNothing: a disk that is closed before its first write leaves no file, nor a new directory.
func TestOpenChangesNothing(t *testing.T) {
	fs := memfs.New()
	d, err := Open(Options{Dir: "d", FS: fs, CacheBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	s, err := kv.Open(d, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if names, _ := fs.List("d"); len(names) > 0 {
		t.Errorf("there are %q", names)
	}
}
