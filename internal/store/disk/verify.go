package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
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
	if err := pebblefmt.CheckNumbers(names); err != nil {
		return readError(dir, err)
	}
	s.dataDir.warmUp(dir, names)
	name, scan, err := readManifest(o.FS, dir)
	if err != nil {
		return err
	}
	// A MANIFEST is fsynced with a snapshot of the files, and with the change after that, before a marker names it.
	// Only that change has the sequence number. Without it Pebble would show some keys of the tables and hide others.
	incomplete := &corruptionError{name, fmt.Sprintf("it has no valid record at offset %d", scan.End)}
	//mutant:false 1 disk-corrupt-manifest-accepted
	if scan.Corrupt || scan.Records == 0 {
		return incomplete
	}
	s.diagnosis = name + " is intact"
	if scan.Torn {
		s.diagnosis = fmt.Sprintf("%s is torn or corrupt at offset %d", name, scan.End)
	}
	err = s.openDB(dir, o)
	if s.opened.Store(true); err != nil {
		return unreadable(dir, fmt.Errorf("%w (its files are listed in %s)", firstLine{err}, name))
	}
	live, err := s.verifyFiles(o.FS, dir, name)
	if err == nil && scan.Records == 1 && len(live) > 0 {
		err = incomplete
	}
	if err != nil {
		return err
	}
	orphans := len(slices.DeleteFunc(names, func(n string) bool {
		_, isLive := live[n]
		return !pebblefmt.IsTable(n) || isLive
	}))
	if orphans > 0 {
		s.diagnosis = strings.Replace(s.diagnosis, " is intact", " may be truncated", 1) +
			fmt.Sprintf(", and does not list %d of the %d table files", orphans, orphans+len(live))
	}
	if scan.Torn {
		s.logger.Warn("store: ignoring the last record of the MANIFEST; this is normal only after a crash",
			"file", name, "offset", scan.End, "unlisted-files", orphans)
	}
	return nil
}

// readManifest scans the MANIFEST in use, and returns its name.
func readManifest(files pebblevfs.FS, dir string) (name string, scan pebblefmt.ManifestScan, err error) {
	name, err = pebblefmt.CurrentManifest(files, dir)
	if err != nil {
		return "", scan, unreadable(dir, err)
	}
	if name == "" {
		return "", scan, &corruptionError{dir, "the file " + pebblefmt.ManifestMarkerPrefix + "* is missing"}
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
	scan, err = pebblefmt.ScanManifest(f)
	return name, scan, readError(name, err)
}

// verifyFiles checks the files that the MANIFEST lists, and returns their sizes. Pebble has checked only the sizes of
// the tables. It would find the rest in the background, after the start has deleted files.
func (s *store) verifyFiles(files pebblevfs.FS, dir, manifest string) (live map[string]int64, err error) {
	if live, err = pebblefmt.LiveFiles(s.db); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(live)) {
		if !strings.HasSuffix(name, pebblefmt.BlobSuffix) {
			continue
		}
		at := fspath.Join(dir, name)
		switch info, err := files.Stat(at); {
		case errors.Is(err, fs.ErrNotExist):
			return nil, &corruptionError{at, "it is missing, but listed in " + manifest}
		case err != nil:
			return nil, readError(at, err)
		case info.Size() != live[name]:
			return nil, &corruptionError{at, fmt.Sprintf("it has %d bytes instead of %d", info.Size(), live[name])}
		}
	}
	if _, err := s.db.SSTables(pebble.WithProperties()); err != nil { // reads the footer of each
		return nil, corruptTable(dir, err)
	}
	return live, nil
}

// corruptTable adds the file's path to Pebble's error about a table, which has only its number.
func corruptTable(dir string, err error) error {
	if name, ok := pebblefmt.TableOf(err); ok {
		dir = fspath.Join(dir, name)
	}
	return unreadable(dir, err)
}

// Diagnosis describes the condition in which Open found the store. It is reported if the store is behind the log.
func (s *store) Diagnosis() string { return s.diagnosis }
