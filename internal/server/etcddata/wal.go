package etcddata

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// etcd's WAL is a sequence of files, and each file is a sequence of records:
//
//	8 bytes: length in the lower 56 bits, and, if the highest bit is set, the bytes of padding in the 3 above
//	record: 1 type, 2 crc32c of the data of all records up to here, 3 data
//	padding
//
// The first record of a file has the checksum so far. A file's name has its sequence number, and the first
// entry in it.
//
// The last file ends with zeros, or with a torn record that was being written when etcd was killed. No client got an
// acknowledgement for that record. As in etcd, it is recognized by a sector of zeros, or by a length that exceeds the
// file.

// The types of records.
const (
	recordMetadata = 1
	recordEntry    = 2
	recordState    = 3
	recordSum      = 4
	recordSnapshot = 5
)

// sectorBytes is the unit in which a write can be torn.
const sectorBytes = 512

// RecordBytesMax bounds a record of the WAL, and a .snap file. A larger one is rejected.
const RecordBytesMax = 128 << 20

// Entry is an entry of etcd's log.
type Entry struct {
	Index, Term uint64
	Kind        uint64 // 0: a request; others change the members
	Data        []byte
}

// etcdLog holds the contents of etcd's WAL after an index.
type etcdLog struct {
	after uint64
	// headersOnly drops the data of requests, so that memory does not grow with their size.
	headersOnly bool
	// visit, if set, gets every entry as it is read, also those that later ones replace.
	visit func(Entry) error

	entries         []Entry
	member, cluster uint64
	term, commit    uint64
	snapshot        uint64 // index of the last snapshot that the log continues from
	v2Keys          bool   // an entry writes a key of the v2 API
}

// ErrPurged is wrapped by the error for entries that the WAL no longer has.
var ErrPurged = errors.New("no WAL file continues from entry")

// readDir reads the entries after l.after.
func (l *etcdLog) readDir(dir string) error {
	files, err := etcdLogFiles(dir, l.after)
	if err != nil {
		return err
	}
	for i, name := range files {
		if err := l.readFile(name, i == len(files)-1); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// etcdLogFiles returns the files that have the entries after an index.
func etcdLogFiles(dir string, after uint64) ([]string, error) {
	entries, err := os.ReadDir(dir) // in their order
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".wal") && e.Name() != FenceName && e.Name() != datadir.WALPlaceholderName {
			names = append(names, filepath.Join(dir, e.Name()))
		}
	}
	first, last := -1, uint64(0)
	for i, name := range names {
		var sequence, index uint64
		if _, err := fmt.Sscanf(filepath.Base(name), "%016x-%016x.wal", &sequence, &index); err != nil {
			return nil, fmt.Errorf("%s is not an etcd WAL file: move it away", name)
		}
		if first >= 0 && sequence != last+1 {
			return nil, fmt.Errorf("the file before %s is missing: use another copy", name)
		}
		if last = sequence; index <= after+1 {
			first = i
		}
	}
	if first < 0 {
		return nil, fmt.Errorf("%s: %w %d: if the WAL is elsewhere (etcd's --wal-dir), specify that directory",
			dir, ErrPurged, after)
	}
	return names[first:], nil
}

func (l *etcdLog) readFile(name string, last bool) error {
	f, size, err := OpenSized(name)
	if err != nil {
		return err
	}
	defer f.Close()
	return l.read(f, size, last)
}

// errTorn reports a record that was being written when etcd was killed.
var errTorn = errors.New("a record is partially written")

// read reads a file of size bytes.
func (l *etcdLog) read(r io.Reader, size int64, last bool) error {
	records := recordReader{r: bufio.NewReaderSize(r, 1<<20), size: size}
	for {
		kind, data, err := records.next()
		switch {
		case err == io.EOF, last && errors.Is(err, errTorn):
			return nil
		case err == nil:
			err = l.add(kind, data)
		}
		if err != nil {
			return fmt.Errorf("at byte %d: %w: the WAL is corrupt; use another member's data directory, or a snapshot",
				records.at, err)
		}
	}
}

// add processes a record.
func (l *etcdLog) add(kind uint64, data []byte) error {
	switch kind {
	case recordMetadata:
		return numbers(data, map[protowire.Number]*uint64{1: &l.member, 2: &l.cluster})
	case recordEntry:
		return l.addEntry(data)
	case recordState:
		return numbers(data, map[protowire.Number]*uint64{1: &l.term, 3: &l.commit})
	case recordSnapshot:
		return l.addSnapshot(data)
	}
	return nil
}

// addSnapshot drops the entries if they conflict with a snapshot, which then is the leader's and has replaced them.
func (l *etcdLog) addSnapshot(data []byte) error {
	var index, term uint64
	err := numbers(data, map[protowire.Number]*uint64{1: &index, 2: &term})
	l.snapshot = max(l.snapshot, index)
	if slices.ContainsFunc(l.entries, func(e Entry) bool {
		return e.Index == index && e.Term != term || e.Index == index+1 && e.Term < term
	}) {
		l.entries = l.entries[:0]
	}
	return err
}

func (l *etcdLog) addEntry(data []byte) error {
	var e Entry
	err := fields(data, func(n protowire.Number, v uint64, b []byte) {
		switch n {
		case 1:
			e.Kind = v
		case 2:
			e.Term = v
		case 3:
			e.Index = v
		case 4:
			e.Data = b
		}
	})
	if err != nil {
		return err
	}
	if l.visit != nil {
		return l.visit(e)
	}
	if l.headersOnly && e.Kind == 0 {
		l.v2Keys = l.v2Keys || writesV2Key(e.Data)
		e.Data = nil
	}
	// A later entry with the same index replaces the earlier one and all after it: they are from another leader's
	// log.
	if e.Index <= l.after {
		l.entries = l.entries[:0]
		return nil
	}
	at := e.Index - l.after - 1
	if at > uint64(len(l.entries)) {
		if l.snapshot <= l.after+uint64(len(l.entries)) {
			return fmt.Errorf("entry %d comes after entry %d", e.Index, l.after+uint64(len(l.entries)))
		}
		return nil // the log continues from a snapshot: see OpenDir
	}
	l.entries = append(l.entries[:at], e)
	return nil
}

// recordReader reads the records of a file.
type recordReader struct {
	r    *bufio.Reader
	size int64 // file size
	at   int64 // the offset of the next record
	sum  uint32
}

const frameBytes = 8

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// next returns a record. It returns io.EOF at the end of the file, or where nothing has been written yet.
func (r *recordReader) next() (kind uint64, data []byte, err error) {
	var head [frameBytes]byte
	if _, err := io.ReadFull(r.r, head[:]); err != nil {
		if errors.Is(err, io.ErrUnexpectedEOF) {
			err = errTorn
		}
		return 0, nil, err
	}
	frame := binary.LittleEndian.Uint64(head[:])
	if frame == 0 {
		return 0, nil, io.EOF
	}
	length, padding := int64(frame&(1<<56-1)), int64(0)
	if frame>>63 != 0 {
		padding = int64(frame >> 56 & 7)
	}
	if length+padding > r.size-r.at-frameBytes {
		return 0, nil, errTorn
	}
	if length > RecordBytesMax {
		return 0, nil, fmt.Errorf("a record has more than %d MiB", RecordBytesMax>>20)
	}
	b := make([]byte, length+padding)
	if _, err := io.ReadFull(r.r, b); err != nil {
		return 0, nil, err
	}
	if kind, data, err = r.parse(b[:length]); err != nil {
		if r.torn(b) {
			err = errTorn
		}
		return 0, nil, err
	}
	r.at += frameBytes + int64(len(b))
	return kind, data, nil
}

func (r *recordReader) parse(b []byte) (kind uint64, data []byte, err error) {
	var sum uint64
	err = fields(b, func(n protowire.Number, v uint64, b []byte) {
		switch n {
		case 1:
			kind = v
		case 2:
			sum = v
		case 3:
			data = b
		}
	})
	switch {
	case err != nil:
		return 0, nil, err
	case kind == recordSum && r.at == 0:
		r.sum = uint32(sum)
		return kind, nil, nil
	}
	r.sum = crc32.Update(r.sum, castagnoli, data)
	if r.sum != uint32(sum) {
		return 0, nil, fmt.Errorf("record checksum mismatch: stored %08x, computed %08x", sum, r.sum)
	}
	return kind, data, nil
}

// torn reports whether one of the record's disk sectors was never written, and so has only zeros.
func (r *recordReader) torn(b []byte) bool {
	for at := r.at + frameBytes; len(b) > 0; {
		n := min(int64(len(b)), sectorBytes-at%sectorBytes)
		if allZero(b[:n]) {
			return true
		}
		b, at = b[n:], at+n
	}
	return false
}

func allZero(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}
