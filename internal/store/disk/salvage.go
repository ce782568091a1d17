package disk

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// SalvageOptions are the arguments of Salvage.
type SalvageOptions struct {
	Source string  // a directory store-N, which is only read
	Temp   string  // a new directory, with space for about the size of Source
	Target kv.Disk // empty
	// Unlisted also reads the tables that the MANIFEST does not list. They are needed if it is truncated.
	Unlisted bool
	Progress func(done, total int64) // in tables
}

// Salvaged describes how the target of Salvage differs from the original, uncorrupted store.
type Salvaged struct {
	// Lost are keys whose current value is unreadable. The target has them with an empty value, so that the log can be
	// replayed.
	Lost []string
	// Uncertain are keys whose lease is lost, or whose value was found without the MANIFEST.
	Uncertain []string
	// Ranges may have missing, outdated or deleted keys. Both ends are included, and an empty one is unbounded.
	Ranges [][2]string
	// Missing is the store's recorded key count minus the number of keys in the target.
	Missing int64
	// Metadata means that leases, users and roles may be missing or outdated.
	Metadata bool
	// Ahead means that the record of the applied index is lost: the keys are newer than the target's index.
	Ahead bool
	// Inexact means that replaying the log may give other results than it gave on the member.
	Inexact bool
}

// Salvage copies the current version of each readable key from the files of a corrupt store, without their history.
func Salvage(o SalvageOptions) (Salvaged, error) {
	if err := linkedPebble().Salvage; err != nil {
		return Salvaged{}, err
	}
	manifest, errManifest := newestManifest(o.Source) // as much as is readable
	catalog, err := pebblefmt.ReadCatalog(manifest)
	if err != nil {
		return Salvaged{}, err
	}
	catalog.HasGaps = catalog.HasGaps || errors.Is(errManifest, bounded.ErrTooLarge)
	db, err := pebble.Open(o.Temp, &pebble.Options{
		Comparer: comparer, DisableWAL: true, MemTableSize: memtableBytes, Logger: quietLogger{pebble.DefaultLogger},
	})
	if err != nil {
		return Salvaged{}, err
	}
	s := salvager{SalvageOptions: o, catalog: catalog, db: db, blobs: map[uint64]*pebblefmt.BlobReader{}}
	tables := s.tables()
	for i, number := range tables {
		s.mergeTable(number)
		o.Progress(int64(i+1), int64(len(tables)))
	}
	s.copyState()
	return s.result, errors.Join(s.err, db.Close(), osfile.RemoveAll(o.Temp))
}

type quietLogger struct{ pebble.Logger }

func (quietLogger) Infof(string, ...any) {}

// salvager does by hand what Pebble does for a read, but goes on after corruption. It has two steps.
//
// First it merges the rows of all tables in a temporary database. A row is a write or a deletion of one Pebble key, and
// that with the highest sequence number counts. A value there is: sequence number 8 | rowState | value. So of two rows
// with one key, the greater bytes win. An unreadable block leaves a hole, between the keys of the rows around it.
//
// Then copyState writes the newest version of each key to the target. A hole may hide a newer version, and the older
// one would silently take its place. So the invariant is that Salvaged reports each key that may differ: by name if the
// events are readable, and otherwise in a range.
//
// For example, a was put at revisions 2 and 5, and the block with its version 5 is corrupt. The event of revision 5
// still names a, so a is Lost. If events are unreadable too, a has the value of revision 2, and the hole is in Ranges.
type salvager struct {
	SalvageOptions
	catalog pebblefmt.Catalog
	blobs   map[uint64]*pebblefmt.BlobReader
	db      *pebble.DB
	holes   [][2][]byte // the bounds of unreadable rows
	result  Salvaged
	err     error // the first error of db or Target, or ErrUnsupportedPebble
}

// rowState says how much of a row is known. Of two copies with one sequence number, the greater state wins.
type rowState byte

const (
	rowAbsent rowState = iota // no table has a readable row with the key
	rowDeleted
	rowValueLost     // its key is known, and its value is unreadable
	rowValueInferred // its value is from a blob file that inferBlobs has chosen
	rowIntact
)

// newestManifest returns the content of the MANIFEST that the marker names or, without one, of the newest.
func newestManifest(dir string) ([]byte, error) {
	files, _ := os.ReadDir(dir)
	names := make([]string, len(files))
	for i, f := range files {
		names[i] = f.Name()
	}
	return bounded.ReadFile(filepath.Join(dir, pebblefmt.NewestManifest(names)), bounded.ManifestBytesMax)
}

func fileNumbers(dir, suffix string) (numbers []uint64) {
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		if n := pebblefmt.FileNumber(f.Name()); n != 0 && strings.HasSuffix(f.Name(), suffix) {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// open opens a table or a blob file. One that cannot be opened is empty.
func (s *salvager) open(number uint64, suffix string) (_ pebblefmt.File, done func()) {
	f, _ := os.Open(filepath.Join(s.Source, pebblefmt.FileName(number, suffix))) // a nil file returns errors
	file := pebblefmt.File{ReaderAt: f}
	if info, err := f.Stat(); err == nil {
		file.Size = info.Size()
	}
	return file, func() { f.Close() }
}

// tables returns the numbers of the tables to merge.
func (s *salvager) tables() []uint64 {
	all := slices.Sorted(maps.Keys(s.catalog.Tables))
	present := fileNumbers(s.Source, pebblefmt.TableSuffix)
	isUnlisted := func(n uint64) bool { _, known := s.catalog.Obsolete[n]; return !known }
	if s.catalog.HasGaps || s.Unlisted && slices.ContainsFunc(present, isUnlisted) {
		// It is unknown whether tables are missing, or whether one is obsolete and has keys that were deleted since.
		all, s.result.Metadata, s.result.Ranges = present, true, [][2]string{{}}
	}
	return slices.DeleteFunc(all, func(n uint64) bool { return s.catalog.Obsolete[n] })
}

// mergeTable merges the readable rows of a table, and records its holes.
func (s *salvager) mergeTable(number uint64) {
	file, done := s.open(number, pebblefmt.TableSuffix)
	defer done()
	blocks, indexed := decoder().DataBlocks(file)
	t, listed := s.catalog.Tables[number]
	var inferred blobsByReference
	if !listed {
		t = pebblefmt.Table{Smallest: []byte{0, 0}, Largest: []byte{0xff, 0}}
		inferred = s.inferBlobs(number, file, blocks)
	}
	last, inHole, found := t.Smallest, false, false
	for _, h := range blocks {
		rows, err := pebblefmt.ReadRows(file, h)
		if indexed && errors.Is(err, ErrUnsupportedPebble) { // without an index, it may be another kind of block
			s.setErr(err)
		}
		if err != nil || len(rows) == 0 {
			inHole = true
			continue
		}
		if inHole {
			s.holes = append(s.holes, [2][]byte{last, rows[0].Key})
		}
		last, inHole, found = rows[len(rows)-1].Key, false, true
		for _, row := range rows {
			state, value := s.resolve(row, t, inferred)
			s.merge(row.Key, row.Sequence, state, value)
		}
	}
	if (inHole || !indexed) && (!found || compare(last, t.Largest) < 0) {
		s.holes = append(s.holes, [2][]byte{last, t.Largest})
	}
	for _, f := range s.blobs { // or the cached blocks of all files would add up
		f.DropCache()
	}
}

// blobsByReference has the blob files of a table, by pebblefmt.ValueHandle.Reference.
type blobsByReference map[int]*pebblefmt.BlobReader

// resolve returns the value of a row.
func (s *salvager) resolve(row pebblefmt.Row, t pebblefmt.Table, inferred blobsByReference) (rowState, []byte) {
	var value []byte
	state := rowIntact
	switch h := row.Handle; {
	case row.Where == pebblefmt.Deleted:
		return rowDeleted, nil
	case row.Where == pebblefmt.InRow:
		return rowIntact, row.Value
	case row.Where != pebblefmt.InBlob: // it is of a superseded version
	case h.Reference < len(t.Blobs):
		id := t.Blobs[h.Reference]
		number := cmp.Or(s.catalog.Blobs[id], id)
		value = s.blob(number, number == id).Value(h)
	case inferred[h.Reference] != nil:
		state, value = rowValueInferred, inferred[h.Reference].Value(h)
	}
	if value == nil {
		return rowValueLost, nil
	}
	return state, value
}

func (s *salvager) blob(number uint64, isOriginal bool) *pebblefmt.BlobReader {
	if s.blobs[number] == nil {
		open := func() (pebblefmt.File, func()) { return s.open(number, pebblefmt.BlobSuffix) }
		r, err := pebblefmt.NewBlobReader(open, isOriginal)
		s.blobs[number] = r
		s.setErr(err)
	}
	return s.blobs[number]
}

// inferBlobs finds the blob files of a table, which only the MANIFEST records. A file fits if it has a value of the
// right length for each handle. If several do, it must be the one that was created together with the table.
func (s *salvager) inferBlobs(table uint64, file pebblefmt.File, blocks []pebblefmt.Block) blobsByReference {
	handles := map[int][]pebblefmt.ValueHandle{}
	for _, block := range blocks {
		rows, _ := pebblefmt.ReadRows(file, block) // mergeTable records the hole
		for _, row := range rows {
			if row.Where == pebblefmt.InBlob {
				handles[row.Handle.Reference] = append(handles[row.Handle.Reference], row.Handle)
			}
		}
	}
	found, numbers := blobsByReference{}, fileNumbers(s.Source, pebblefmt.BlobSuffix)
	for reference, all := range handles {
		fits := func(n uint64) bool {
			isMissing := func(h pebblefmt.ValueHandle) bool { return s.blob(n, false).Value(h) == nil }
			return !slices.ContainsFunc(all, isMissing)
		}
		if len(handles) == 1 && fits(table+1) {
			found[reference] = s.blobs[table+1]
		} else if i := slices.IndexFunc(numbers, fits); i >= 0 && !slices.ContainsFunc(numbers[i+1:], fits) {
			found[reference] = s.blobs[numbers[i]]
		}
	}
	return found
}

func (s *salvager) setErr(err error) { s.err = cmp.Or(s.err, err) }

// get returns a merged row with its header.
func (s *salvager) get(key []byte) (rowState, []byte) {
	b, closer, err := s.db.Get(key)
	if err != nil {
		if !errors.Is(err, pebble.ErrNotFound) {
			s.setErr(err)
		}
		return rowAbsent, nil
	}
	defer closer.Close()
	return rowState(b[8]), bytes.Clone(b)
}

func (s *salvager) merge(key []byte, sequence uint64, state rowState, value []byte) {
	b := append(append(binary.BigEndian.AppendUint64(nil, sequence), byte(state)), value...)
	if _, other := s.get(key); bytes.Compare(b, other) > 0 {
		s.setErr(s.db.Set(key, b, pebble.NoSync))
	}
}

// each visits the merged rows of a kind that are not deleted.
func (s *salvager) each(kind byte, visit func(key []byte, state rowState, value []byte)) {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{kind, 0}, UpperBound: []byte{kind + 1, 0}})
	if s.setErr(err); err != nil {
		return
	}
	for valid := it.First(); valid && s.err == nil; valid = it.Next() {
		if b := it.Value(); len(b) > 8 && rowState(b[8]) > rowDeleted {
			visit(it.Key(), rowState(b[8]), b[9:])
		}
	}
	s.setErr(it.Close())
}
