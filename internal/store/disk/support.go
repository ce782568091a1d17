package disk

import (
	"io"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
)

// ErrUnsupportedPebble means that the linked version of Pebble, or the one that wrote the files, differs from what this
// package assumes. The files may be intact, so the caller stops, and neither repairs nor skips them.
var ErrUnsupportedPebble = pebblefmt.ErrUnsupported

// linkedPebble returns the features that the linked Pebble allows. An application may link any later version.
var linkedPebble = sync.OnceValue(selfTest)

func selfTest() pebblefmt.Support {
	keys := [][]byte{appendAt(nil, "a", 2), appendAt(nil, "b", 3), appendAt(nil, "c", 4), stateKey, trimKey}
	return pebblefmt.SelfTest(func() *pebble.Options { return baseOptions(memtableBytes) }, keys)
}

var decoder = sync.OnceValue(func() *pebblefmt.Decoder { return pebblefmt.NewDecoder(comparer) })

// VerifyFile implements checkpoint.Store. It checks the checksum of every block. Pebble would detect a corrupt block
// only when it reads it, and by then the last intact copy may be gone.
func (s *store) VerifyFile(f checkpoint.File, content io.ReaderAt) error {
	return decoder().Verify(f.Name, pebblefmt.File{ReaderAt: content, Size: f.Size})
}

// IsManifest reports whether a file of a store is a MANIFEST: Pebble's log of changes to the set of its files.
func IsManifest(name string) bool { return pebblefmt.IsManifest(name) }

// ManifestCuts returns the lengths, in ascending order, at which a record of a MANIFEST or a part of one ends. The
// last is its whole length. Open verifies a MANIFEST that was cut there.
func ManifestCuts(manifest []byte) []int { return pebblefmt.ChunkEnds(manifest) }
