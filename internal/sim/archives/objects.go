package archives

import (
	"slices"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/fakestore"
	"github.com/balsa-raft/balsa/raft"
)

// position is an index in a history.
type position struct {
	history string
	index   raft.Index
}

// positionOf returns the history and last index of an object. It must not be an ownership record.
func positionOf(name string) position {
	_, rest, _ := strings.Cut(name, "/")
	i, _ := strconv.ParseUint(rest[17:33], 16, 64)
	return position{rest[:16], raft.Index(i)}
}

func isRecord(name string) bool { return strings.HasPrefix(name, "owner/") }

// isTrial reports a trial object, which a member may leave in any directory.
func isTrial(name string) bool { return strings.HasSuffix(name, "-trial") }

func isManifest(name string) bool { return strings.HasPrefix(name, "full/") && !isTrial(name) }

func isSegment(name string) bool {
	return strings.HasPrefix(name, "log/") && !strings.HasSuffix(name, "-gap") && !isTrial(name)
}

// manifests returns the sorted names of a history's manifests, or of all if history is empty.
func (s *store) manifests(history string) []string {
	return slices.DeleteFunc(s.bucket.Names("full/"+history), isTrial)
}

// uncompressed replaces gzip, which would take most of a run's CPU time.
type uncompressed struct{}

func (uncompressed) CompressZstd(dst, src []byte) []byte            { return append(dst, src...) }
func (uncompressed) DecompressZstd(dst, src []byte) ([]byte, error) { return append(dst, src...), nil }

// archiveIn returns an archive without faults or latency. It needs no task.
func archiveIn(b *fakestore.Bucket) *archive.Archive {
	return &archive.Archive{Store: &fakestore.Client{Bucket: b}, Settings: archive.Settings{Zstd: uncompressed{}}}
}
