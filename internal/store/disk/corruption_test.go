package disk

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestCorruptManifestRecord: Pebble stops reading at a corrupt record, and would open without the writes after it.
func TestCorruptManifestRecord(t *testing.T) {
	t.Parallel()
	const manifest = "d/store-1/MANIFEST-000001"
	fs := memfs.New()
	d := reopen(t, fs)
	noError(t, errors.Join(putSynced(d), putSynced(d)))
	before, err := readFile(fs, manifest, 1<<20)
	noError(t, errors.Join(err, putSynced(d), putSynced(d), d.Close()))
	noError(t, fs.Flip(manifest, int64(len(before))+16, 1))
	d, err = Open(Options{Dir: "d", FS: fs, Deterministic: true})
	if err == nil {
		defer d.Close()
		t.Fatalf("the store opens at entry %d of 4", d.State().Index)
	}
	if !errors.Is(err, balsa.ErrCorrupt) {
		t.Fatalf("got %v, want ErrCorrupt", err)
	}
}

// TestMixedStores: a file backup that is extracted over a newer directory leaves the files of two stores.
func TestMixedStores(t *testing.T) {
	t.Parallel()
	fs := memfs.New()
	d := openSmall(t, fs, "d")
	putMany(t, d, 10)
	noError(t, errors.Join(d.Sync(), d.Close()))
	names, err := fs.List("d/store-1")
	noError(t, err)
	blob := names[slices.IndexFunc(names, isBlob)]
	table, err := fs.Create("d/store-1/" + strings.TrimSuffix(blob, pebblefmt.BlobSuffix) + pebblefmt.TableSuffix)
	noError(t, err)
	noError(t, table.Close())
	if _, err := Open(Options{Dir: "d", FS: fs, Deterministic: true}); !errors.Is(err, balsa.ErrCorrupt) {
		t.Fatalf("got %v, want ErrCorrupt", err)
	}
}

// TestCorruptRebuildMessage: without TLS, only this checksum protects the values that a rebuild fetches from a peer.
func TestCorruptRebuildMessage(t *testing.T) {
	message := seal([]byte("value"))
	if got, err := unseal(message); err != nil || string(got) != "value" {
		t.Fatalf("got %q (%v), want the value", got, err)
	}
	for i := range message {
		flipped := bytes.Clone(message)
		flipped[i] ^= 1
		if got, err := unseal(flipped); err == nil {
			t.Errorf("a flip in byte %d: got %q, want an error", i, got)
		}
	}
}
