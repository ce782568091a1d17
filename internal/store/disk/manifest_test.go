package disk

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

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
	p.must(errors.Join(err, f.Truncate(int64(pebblefmt.ChunkEnds(b)[0]))))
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
