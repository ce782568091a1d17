package disk

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	sstblock "github.com/cockroachdb/pebble/v2/sstable/block"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/osfile"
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
	db, err := pebble.Open(o.Temp, &pebble.Options{
		Comparer: comparer, DisableWAL: true, MemTableSize: memtableBytes, Logger: quietLogger{pebble.DefaultLogger},
	})
	if err != nil {
		return Salvaged{}, err
	}
	s := salvager{SalvageOptions: o, db: db, blobs: map[uint64]*blobFile{}}
	manifest, errManifest := newestManifest(o.Source) // as much as is readable
	s.catalog = readCatalog(manifest)
	s.catalog.gaps = s.catalog.gaps || errors.Is(errManifest, bounded.ErrTooLarge)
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

// salvager merges the rows of all tables in a temporary database. A value there is: sequence number 8 | rowState |
// value. So of two rows with one key, the greater bytes win.
type salvager struct {
	SalvageOptions
	catalog catalog
	blobs   map[uint64]*blobFile
	db      *pebble.DB
	holes   [][2][]byte // the bounds of unreadable rows
	result  Salvaged
	err     error // the first error of db or Target
}

type rowState byte

const (
	rowAbsent rowState = iota
	rowDeleted
	rowValueLost
	rowValueInferred
	rowIntact
)

// newestManifest returns the content of the MANIFEST that the marker names or, without one, of the newest.
func newestManifest(dir string) ([]byte, error) {
	files, _ := os.ReadDir(dir) // sorted, so markers come last
	name := ""
	for _, f := range files {
		if i := strings.Index(f.Name(), manifestPrefix); i >= 0 {
			name = f.Name()[i:]
		}
	}
	return bounded.ReadFile(filepath.Join(dir, name), bounded.ManifestBytesMax)
}

func fileNumbers(dir, suffix string) (numbers []uint64) {
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		digits, ok := strings.CutSuffix(f.Name(), suffix)
		if n, err := strconv.ParseUint(digits, 10, 64); ok && err == nil {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

func numberedFile(dir string, number uint64, suffix string) string {
	return filepath.Join(dir, fmt.Sprintf("%06d%s", number, suffix))
}

func (s *salvager) tables() []uint64 {
	all := slices.Sorted(maps.Keys(s.catalog.tables))
	present := fileNumbers(s.Source, tableSuffix)
	isUnlisted := func(n uint64) bool { _, known := s.catalog.obsolete[n]; return !known }
	if s.catalog.gaps || s.Unlisted && slices.ContainsFunc(present, isUnlisted) {
		// It is unknown whether tables are missing, or whether one is obsolete and has keys that were deleted since.
		all, s.result.Metadata, s.result.Ranges = present, true, [][2]string{{}}
	}
	return slices.DeleteFunc(all, func(n uint64) bool { return s.catalog.obsolete[n] })
}

func (s *salvager) mergeTable(number uint64) {
	file, done := openReadable(numberedFile(s.Source, number, tableSuffix))
	defer done()
	blocks, indexed := dataBlocks(file)
	t, listed := s.catalog.tables[number]
	var inferred map[blob.ReferenceID]*blobFile
	if !listed {
		t = listedTable{smallest: []byte{0, 0}, largest: []byte{0xff, 0}}
		inferred = s.inferBlobs(number, file, blocks)
	}
	last, inHole, found := t.smallest, false, false
	for _, h := range blocks {
		rows, err := readRows(file, h)
		if err != nil || len(rows) == 0 {
			inHole = true
			continue
		}
		if inHole {
			s.holes = append(s.holes, [2][]byte{last, rows[0].key})
		}
		last, inHole, found = rows[len(rows)-1].key, false, true
		for _, row := range rows {
			state, value := s.resolve(row, t, inferred)
			s.merge(row.key, uint64(row.trailer.SeqNum()), state, value)
		}
	}
	if (inHole || !indexed) && (!found || compare(last, t.largest) < 0) {
		s.holes = append(s.holes, [2][]byte{last, t.largest})
	}
	for _, f := range s.blobs { // or the cached blocks of all files would add up
		*f = blobFile{name: f.name, blocks: f.blocks, virtual: f.virtual}
	}
}

// resolve returns the value of a row.
func (s *salvager) resolve(row tableRow, t listedTable, inferred map[blob.ReferenceID]*blobFile) (rowState, []byte) {
	var value []byte
	state, kind := rowIntact, row.trailer.Kind()
	switch h, ok := row.blobHandle(); {
	case kind != pebble.InternalKeyKindSet && kind != pebble.InternalKeyKindSetWithDelete:
		return rowDeleted, nil
	case !row.external:
		return rowIntact, row.value
	case ok && int(h.ReferenceID) < len(t.blobs):
		id := t.blobs[h.ReferenceID]
		number := cmp.Or(s.catalog.blobs[id], id)
		value = s.blob(number, number == id).value(h)
	case ok && inferred[h.ReferenceID] != nil:
		state, value = rowValueInferred, inferred[h.ReferenceID].value(h)
	}
	if value == nil {
		return rowValueLost, nil
	}
	return state, value
}

func (s *salvager) blob(number uint64, original bool) *blobFile {
	if s.blobs[number] == nil {
		s.blobs[number] = openBlob(numberedFile(s.Source, number, blobSuffix), original)
	}
	return s.blobs[number]
}

// inferBlobs finds the blob files of a table, which only the MANIFEST records. A file fits if it has a value of the
// right length for each handle. If several do, it must be the one that was created together with the table.
func (s *salvager) inferBlobs(table uint64, file readable, blocks []sstblock.Handle) map[blob.ReferenceID]*blobFile {
	handles := map[blob.ReferenceID][]blob.InlineHandle{}
	for _, block := range blocks {
		rows, _ := readRows(file, block) // mergeTable records the hole
		for _, row := range rows {
			if h, ok := row.blobHandle(); ok {
				handles[h.ReferenceID] = append(handles[h.ReferenceID], h)
			}
		}
	}
	found, numbers := map[blob.ReferenceID]*blobFile{}, fileNumbers(s.Source, blobSuffix)
	for reference, all := range handles {
		fits := func(n uint64) bool {
			return !slices.ContainsFunc(all, func(h blob.InlineHandle) bool { return s.blob(n, false).value(h) == nil })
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
