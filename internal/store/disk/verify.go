package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// openExisting opens Pebble on a store's files and verifies them, without reading data blocks.
//
// A MANIFEST that has lost its last records looks like one that a crash has torn, and is accepted. The store is then
// behind, which only the caller can detect. Until the caller writes, no file is deleted: see dataDir.stage.
func (s *store) openExisting(o *pebble.Options) error {
	dir := s.dataDir.store(s.number)
	names, err := o.FS.List(dir)
	if err != nil {
		return unreadable(dir, err)
	}
	if err := checkFileNumbers(dir, names); err != nil {
		return err
	}
	s.dataDir.warmUp(dir, names)
	name, scan, err := readManifest(o.FS, dir)
	if err != nil {
		return err
	}
	// A MANIFEST is fsynced with a snapshot of the files, and with the change after that, before a marker names it.
	// Only that change has the sequence number. Without it Pebble would show some keys of the tables and hide others.
	incomplete := &corruptionError{name, fmt.Sprintf("it has no valid record at offset %d", scan.end)}
	//mutant:false 1 disk-corrupt-manifest-accepted
	if scan.corrupt || scan.records == 0 {
		return incomplete
	}
	s.diagnosis = name + " is intact"
	if scan.torn {
		s.diagnosis = fmt.Sprintf("%s is torn or corrupt at offset %d", name, scan.end)
	}
	s.db, err = s.openDB(dir, o)
	if s.opened.Store(true); err != nil {
		return unreadable(dir, fmt.Errorf("%w (its files are listed in %s)", firstLine{err}, name))
	}
	live, err := s.verifyFiles(o.FS, dir, name)
	if err == nil && scan.records == 1 && len(live) > 0 {
		err = incomplete
	}
	if err != nil {
		return err
	}
	orphans := len(slices.DeleteFunc(names, func(n string) bool { return !isTable(n) || live[n] }))
	if orphans > 0 {
		s.diagnosis = strings.Replace(s.diagnosis, " is intact", " may be truncated", 1) +
			fmt.Sprintf(", and does not list %d of the %d table files", orphans, orphans+len(live))
	}
	if scan.torn {
		s.logger.Warn("store: ignoring the last record of the MANIFEST; this is normal only after a crash",
			"file", name, "offset", scan.end, "unlisted-files", orphans)
	}
	return nil
}

// checkFileNumbers rejects a table and a blob file with the same number, which only a mix of two stores has. Pebble
// would know just one of them, and panic when it needs the other.
func checkFileNumbers(dir string, names []string) error {
	names = slices.Sorted(slices.Values(names))
	for _, name := range names {
		number, isBlob := strings.CutSuffix(name, blobSuffix)
		if _, hasTable := slices.BinarySearch(names, number+tableSuffix); isBlob && hasTable {
			return &corruptionError{dir, fmt.Sprintf("%s and %s are from different stores", name, number+tableSuffix)}
		}
	}
	return nil
}

// readManifest scans the MANIFEST in use, and returns its name.
func readManifest(files pebblevfs.FS, dir string) (name string, scan manifestScan, err error) {
	name, err = atomicfs.ReadMarker(files, dir, "manifest")
	if err != nil {
		return "", scan, unreadable(dir, err)
	}
	if name == "" {
		return "", scan, &corruptionError{dir, "the file marker.manifest.* is missing"}
	}
	name = fspath.Join(dir, name)
	f, err := files.Open(name)
	if err != nil {
		return "", scan, unreadable(name, err)
	}
	defer f.Close()
	// A process may have been killed before it fsynced the last record. Files that it replaces are about to be deleted.
	if err := f.Sync(); err != nil {
		return "", scan, err
	}
	scan, err = scanManifest(f)
	return name, scan, readError(name, err)
}

// verifyFiles checks the files that the MANIFEST lists, and returns their names. Pebble has checked only the sizes of
// the tables. It would find the rest in the background, after the start has deleted files.
func (s *store) verifyFiles(files pebblevfs.FS, dir, manifest string) (live map[string]bool, err error) {
	live = map[string]bool{}
	for blob := range s.db.DebugCurrentVersion().BlobFiles.All() {
		name := blob.Physical.FileNum.String() + blobSuffix
		live[name] = true
		name = fspath.Join(dir, name)
		switch info, err := files.Stat(name); {
		case errors.Is(err, fs.ErrNotExist):
			return nil, &corruptionError{name, "it is missing, but listed in " + manifest}
		case err != nil:
			return nil, readError(name, err)
		case uint64(info.Size()) != blob.Physical.Size:
			return nil, &corruptionError{name,
				fmt.Sprintf("it has %d bytes instead of %d", info.Size(), blob.Physical.Size)}
		}
	}
	levels, err := s.db.SSTables(pebble.WithProperties()) // reads the footer of each
	if err != nil {
		return nil, corruptTable(dir, err)
	}
	for _, table := range slices.Concat(levels...) {
		live[table.BackingSSTNum.String()+tableSuffix] = true
	}
	return live, nil
}

// corruptTable adds the file's path to Pebble's error about a table, which has only its number.
func corruptTable(dir string, err error) error {
	if number, ok := tableOf(err); ok {
		dir = fspath.Join(dir, fmt.Sprintf("%06d%s", number, tableSuffix))
	}
	return unreadable(dir, err)
}

// Diagnosis describes the condition in which Open found the store. It is reported if the store is behind the log.
func (s *store) Diagnosis() string { return s.diagnosis }
