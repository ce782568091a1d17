package pebblefmt

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// Support says which features the linked Pebble allows. A field is nil, or an ErrUnsupported that names the broken
// assumption. All features need Store.
type Support struct {
	Store         error // to open a store at all
	UncachedReads error // Fetcher
	Checkpoints   error // Pins
	Rebuild       error // OpenCorrupt, to read keys
	Salvage       error // Catalog, ReadRows and BlobReader
}

// SelfTest has the linked Pebble write a small database in memory, and checks the assumptions on it. options returns
// the options of a store. keys are in ascending order, and at least four.
//
// It needs no timer, so it also runs in a testing/synctest bubble in which another goroutine waits for its result.
func SelfTest(options func() *pebble.Options, keys [][]byte) Support {
	s := &sample{options: options, keys: keys}
	if err := catchPanic(s.take); err != nil {
		err = Unsupported("open", err)
		return Support{err, err, err, err, err}
	}
	return s.check()
}

// selfChecks are the assumptions that SelfTest checks, each with the feature that needs it.
var selfChecks = []struct {
	assumption string
	feature    func(*Support) *error
	check      func(*sample) error
}{
	{"file names", store, (*sample).checkNames},
	{"live files", store, (*sample).checkLiveFiles},
	{"MANIFEST chunks", store, func(s *sample) error { return s.verify(ManifestPrefix + "*") }},
	{"MANIFEST fsyncs", store, (*sample).checkFsyncs},
	{"blocks", store, func(s *sample) error { return s.verify("*" + TableSuffix) }},
	{"blob index", store, func(s *sample) error { return s.verify("*" + BlobSuffix) }},
	{"private fields", func(s *Support) *error { return &s.UncachedReads }, (*sample).checkFetched},
	{"checkpoint", func(s *Support) *error { return &s.Checkpoints }, (*sample).checkCheckpoint},
	{"missing files", func(s *Support) *error { return &s.Rebuild }, (*sample).checkMissingFiles},
	{"MANIFEST records", salvage, (*sample).checkCatalog},
	{"rows", salvage, (*sample).checkRows},
}

func store(s *Support) *error   { return &s.Store }
func salvage(s *Support) *error { return &s.Salvage }

func (s *sample) check() (support Support) {
	for _, c := range selfChecks {
		feature := c.feature(&support)
		if *feature = cmp.Or(*feature, support.Store); *feature != nil {
			continue
		}
		*feature = catchPanic(func() error { return c.check(s) })
		if *feature != nil && !errors.Is(*feature, ErrUnsupported) {
			*feature = Unsupported(c.assumption, *feature)
		}
	}
	return support
}

// matching returns the names of the sample's files that match a pattern.
func (s *sample) matching(pattern string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.files)), func(name string) bool {
		matches, _ := path.Match(pattern, name)
		return !matches
	})
}

func (s *sample) file(name string) File {
	return File{bytes.NewReader(s.files[name]), int64(len(s.files[name]))}
}

func (s *sample) checkNames() error {
	for name := range s.files {
		if !isDisposable(name) && CheckName(name) != nil {
			return fmt.Errorf("it writes the file %s", name)
		}
	}
	for _, pattern := range []string{
		"*" + TableSuffix, "*" + BlobSuffix, ManifestMarkerPrefix + "*", FormatMarkerPrefix + "*", s.manifest,
	} {
		if len(s.matching(pattern)) == 0 {
			return fmt.Errorf("it writes no file %q", pattern)
		}
	}
	return CheckNumbers(s.matching("*"))
}

func (s *sample) checkLiveFiles() error {
	present := map[string]int64{}
	for name, b := range s.files {
		if IsTable(name) {
			present[name] = int64(len(b))
		}
	}
	if !maps.Equal(s.live, present) {
		return fmt.Errorf("it lists %v, and has %v", s.live, present)
	}
	return nil
}

func (s *sample) verify(pattern string) error {
	for _, name := range s.matching(pattern) {
		if err := s.decoder.Verify(name, s.file(name)); err != nil {
			return err
		}
	}
	return nil
}

func (s *sample) checkFsyncs() error {
	recordsAt := func(size int) int {
		scan, _ := ScanManifest(bytes.NewReader(s.files[s.manifest][:size])) // it was verified
		return scan.Records
	}
	records := recordsAt(s.syncedAtMarker)
	if records < 2 {
		return fmt.Errorf("a marker names a MANIFEST with %d fsynced records", records)
	}
	for _, size := range append(s.syncedLater, len(s.files[s.manifest])) {
		before := records
		if records = recordsAt(size); records > before+1 {
			return fmt.Errorf("it writes %d records between two fsyncs", records-before)
		}
	}
	return nil
}

func (s *sample) checkFetched() error {
	if s.errFetch != nil {
		return s.errFetch
	}
	long := maps.Clone(s.values)
	maps.DeleteFunc(long, func(_ string, value []byte) bool { return len(value) < sampleBlobValueBytes })
	if !maps.EqualFunc(s.fetched, long, bytes.Equal) {
		return errors.New("an iterator does not lead to the values in its blob files")
	}
	return nil
}

func (s *sample) checkCheckpoint() error {
	if s.errCheckpoint != nil {
		return s.errCheckpoint
	}
	var pinned []string
	for _, table := range s.checkpoint.Tables {
		pinned = append(pinned, fspath.Base(table))
	}
	if slices.Sort(pinned); !slices.Equal(pinned, slices.Sorted(maps.Keys(s.live))) {
		return fmt.Errorf("it links %v of %v", pinned, s.live)
	}
	for _, name := range s.checkpoint.Metadata {
		if IsTable(name) || CheckName(name) != nil {
			return fmt.Errorf("it writes the file %s", name)
		}
	}
	return nil
}

// checkMissingFiles reads the sample without its blob files.
func (s *sample) checkMissingFiles() error {
	o, _ := s.newOptions()
	o.FS = withoutBlobs{o.FS}
	db, err := OpenCorrupt(sampleDir, o, s.live)
	if err != nil {
		return err
	}
	for key, want := range s.values {
		value, errRead := readValue(db, key)
		isLost := len(want) >= sampleBlobValueBytes
		if isLost && !errors.Is(errRead, errLost) || !isLost && !bytes.Equal(value, want) {
			err = fmt.Errorf("the read of %q returns %d bytes, and the error %v", key, len(value), errRead)
		}
	}
	return errors.Join(err, db.Close())
}

// readValue uses an iterator, because db.Get returns no error if it cannot read a value from a blob file.
func readValue(db *pebble.DB, key string) ([]byte, error) {
	it, err := db.NewIter(nil)
	if err != nil {
		return nil, err
	}
	defer it.Close()
	if !it.SeekGE([]byte(key)) {
		return nil, it.Error()
	}
	value, err := it.ValueAndErr()
	return bytes.Clone(value), err
}

func (s *sample) checkCatalog() error {
	c, err := ReadCatalog(bytes.Clone(s.files[s.manifest]))
	if err == nil && !slices.Equal(c.Files(), slices.Sorted(maps.Keys(s.live))) {
		err = fmt.Errorf("the records list %v instead of %v", c.Files(), s.live)
	}
	return err
}

// checkRows salvages the sample.
func (s *sample) checkRows() error {
	c, err := ReadCatalog(bytes.Clone(s.files[s.manifest]))
	if err != nil {
		return err
	}
	values, sequences := map[string][]byte{}, map[string]uint64{}
	for _, name := range s.matching("*" + TableSuffix) {
		blocks, _ := s.decoder.DataBlocks(s.file(name))
		for _, h := range blocks {
			rows, err := ReadRows(s.file(name), h)
			if err != nil {
				return err
			}
			for _, row := range rows {
				if row.Where == InBlob {
					blob := FileName(c.Blobs[c.Tables[FileNumber(name)].Blobs[row.Handle.Reference]], BlobSuffix)
					r, _ := NewBlobReader(func() (File, func()) { return s.file(blob), func() {} }, false)
					row.Value = r.Value(row.Handle)
				}
				if key := string(row.Key); row.Sequence >= sequences[key] {
					if values[key], sequences[key] = row.Value, row.Sequence; row.Where == Deleted {
						delete(values, key)
					}
				}
			}
		}
	}
	if !maps.EqualFunc(values, s.values, bytes.Equal) {
		return errors.New("the decoded keys and values are not those that were written")
	}
	return nil
}
