package pebblefmt

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// Format is the format of all stores. It is pinned, because an upgrade of a store's format is irreversible.
const Format = pebble.FormatValueSeparation

// The directory of a database has these files:
//
//	000012.sst                                a table: sorted keys, with their short values
//	000013.blob                               a blob file: long values, to which tables refer by handles
//	MANIFEST-000009                           the log of changes to the set of those files
//	marker.manifest.000002.MANIFEST-000009    empty; its name says which MANIFEST is in use
//	marker.format-version.000001.024          empty; its name has the Format
//	OPTIONS-000010, 000011.log                disposable
const (
	TableSuffix, BlobSuffix = ".sst", ".blob"
	ManifestPrefix          = "MANIFEST-"
	ManifestMarkerPrefix    = markerPrefix + "manifest."
	FormatMarkerPrefix      = markerPrefix + "format-version."

	markerPrefix, optionsPrefix, walSuffix = "marker.", "OPTIONS-", ".log"
)

// IsTable reports whether a file holds keys or values, so also for a blob file. Such a file never changes.
func IsTable(name string) bool {
	return strings.HasSuffix(name, TableSuffix) || strings.HasSuffix(name, BlobSuffix)
}

// IsManifest reports whether a file is a MANIFEST.
func IsManifest(name string) bool { return strings.HasPrefix(fspath.Base(name), ManifestPrefix) }

// IsMarker reports whether a file is a marker.
func IsMarker(name string) bool { return strings.HasPrefix(fspath.Base(name), markerPrefix) }

// isDisposable reports whether a file is Pebble's WAL, which is disabled, or its options. Each start rewrites both.
func isDisposable(name string) bool {
	return strings.HasSuffix(name, walSuffix) || strings.HasPrefix(fspath.Base(name), optionsPrefix)
}

// FileName returns the name of the table or blob file with a number.
func FileName(number uint64, suffix string) string { return fmt.Sprintf("%06d%s", number, suffix) }

// FileNumber is the inverse of FileName. It returns zero for any other name.
func FileNumber(name string) uint64 {
	n, err := strconv.ParseUint(strings.TrimSuffix(name, path.Ext(name)), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

var essentialName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\d{6,20}\.(sst|blob)|(marker\.manifest\.\d{6,20}\.)?MANIFEST-\d{6,20}|` +
		`marker\.format-version\.\d{6,20}\.` + Format.String() + `)$`)
})

// CheckName returns an error unless a checkpoint can have a file of that name.
func CheckName(name string) error {
	if !essentialName().MatchString(name) {
		return fmt.Errorf("unexpected file %q in a checkpoint", name)
	}
	return nil
}

// CheckNumbers returns an InvalidError if a table and a blob file have the same number, which only a mix of two stores
// has. Pebble would know just one of them, and panic when it needs the other.
func CheckNumbers(names []string) error {
	names = slices.Sorted(slices.Values(names))
	for _, name := range names {
		number, isBlob := strings.CutSuffix(name, BlobSuffix)
		if _, hasTable := slices.BinarySearch(names, number+TableSuffix); isBlob && hasTable {
			return invalid("%s and %s are from different stores", name, number+TableSuffix)
		}
	}
	return nil
}

// CurrentManifest returns the name of the MANIFEST in use, or "" if no marker names one.
func CurrentManifest(files vfs.FS, dir string) (string, error) {
	return atomicfs.ReadMarker(files, dir, "manifest")
}

// NewestManifest is CurrentManifest for the sorted names of a corrupt store. Without a marker it returns the newest.
func NewestManifest(names []string) (manifest string) {
	for _, name := range names { // markers come last
		if i := strings.Index(name, ManifestPrefix); i >= 0 {
			manifest = name[i:]
		}
	}
	return manifest
}
