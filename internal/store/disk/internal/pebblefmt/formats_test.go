package pebblefmt

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	sstblock "github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestPebbleFileNames(t *testing.T) { noError(t, largeSample(t).checkNames()) }

func TestBrokenFileNames(t *testing.T) {
	for from, to := range map[string]string{
		BlobSuffix: ".values", TableSuffix: ".table", "." + Format.String(): ".099", ManifestMarkerPrefix: "current.",
	} {
		s := newSample(t)
		for name, b := range maps.Clone(s.files) {
			delete(s.files, name)
			s.files[strings.Replace(name, from, to, 1)] = b
		}
		expectOff(t, s.check(), "file names", "Store")
	}
	s := newSample(t)
	s.files["000099.blobmeta"] = nil
	expectOff(t, s.check(), "file names", "Store")
}

func TestBrokenManifestChunks(t *testing.T) {
	s := newSample(t)
	manifest := s.files[s.manifest]
	manifest[6] = chunkLast + 1
	sealChunk(manifest)
	expectOff(t, s.check(), "MANIFEST chunks", "Store")
	_, err := ScanManifest(bytes.NewReader(manifest))
	expectUnsupported(t, err, "MANIFEST chunks")
	_, err = ReadCatalog(manifest)
	expectUnsupported(t, err, "MANIFEST chunks")

	s = newSample(t)
	manifest = s.files[s.manifest]
	manifest[0]++ // another kind of checksum
	expectOff(t, s.check(), "MANIFEST chunks", "Store")
	before := bytes.Clone(manifest)
	if FixTimes(manifest, time.Unix(0, 0), time.Now()); !bytes.Equal(manifest, before) {
		t.Error("FixTimes changes chunks that it cannot read")
	}
}

func TestPebbleManifestRecords(t *testing.T) {
	noError(t, newSample(t).checkCatalog())
	noError(t, largeSample(t).checkCatalog())
}

func TestBrokenManifestRecords(t *testing.T) {
	const unknown = 120
	for _, record := range [][]byte{{unknown, 1}, {tagTableWithFields, 0, 1, 1, 0, 0, 1, 1, unknown, 0, fieldEnd}} {
		s := newSample(t)
		chunk, _ := manifestOf(record)
		s.files[s.manifest] = append(s.files[s.manifest], chunk...)
		expectOff(t, s.check(), "MANIFEST records", "Salvage")
		_, err := ReadCatalog(s.files[s.manifest])
		expectUnsupported(t, err, "MANIFEST records")

		// A key may look like such a record, and must not prevent a salvage once its own record is corrupt.
		b, _ := manifestOf(append([]byte("a key: "), chunk...), []byte{tagLog, 1})
		clear(b[:4])
		if c, err := ReadCatalog(b); err != nil || !c.HasGaps {
			t.Errorf("after corruption: %+v, %v", c, err)
		}
	}
	s := newSample(t) // a tag with a new meaning
	chunk, _ := manifestOf([]byte{tagDeleteTable, 0, byte(FileNumber(s.first(TableSuffix)))})
	s.files[s.manifest] = append(s.files[s.manifest], chunk...)
	expectOff(t, s.check(), "MANIFEST records", "Salvage")
}

// TestPebbleBlocks: all of a table is verified, also with an index of two levels.
func TestPebbleBlocks(t *testing.T) {
	s := largeSample(t)
	name := s.first(TableSuffix)
	if l, err := s.decoder.layout(s.file(name)); err != nil || len(l.Index) < 2 {
		t.Fatalf("the layout is %+v: %v", l, err)
	}
	expectFlipsFound(t, s, name)
}

func expectFlipsFound(t *testing.T, s *sample, name string) {
	noError(t, s.decoder.Verify(name, s.file(name)))
	for b, at := s.files[name], 0; at < len(b); at += 1 + min((len(b)-at)/100, 200) { // the metadata is at the end
		b[at] ^= 1
		if err := s.decoder.Verify(name, s.file(name)); !errors.As(err, new(*InvalidError)) {
			t.Errorf("%s: a flipped bit at offset %d of %d: %v", name, at, len(b), err)
		}
		b[at] ^= 1
	}
}

// tableWith returns a table with one row, as Pebble writes it with other options.
func tableWith(t *testing.T, edit func(*sstable.WriterOptions), add func(*sstable.Writer) error) []byte {
	o := testOptions()
	o.EnsureDefaults()
	writing := o.MakeWriterOptions(0, Format.MaxTableFormat())
	edit(&writing)
	fs := vfs.NewMem()
	file, err := fs.Create("table", vfs.WriteCategoryUnspecified)
	noError(t, err)
	w := sstable.NewWriter(objstorageprovider.NewFileWritable(file), writing)
	noError(t, errors.Join(add(w), w.Close()))
	file, err = fs.Open("table")
	noError(t, err)
	b, err := io.ReadAll(file)
	noError(t, err)
	return b
}

func setKey(w *sstable.Writer) error { return w.Set([]byte("key"), []byte("value")) }

// replaceTable gives the first table another content.
func (s *sample) replaceTable(b []byte) {
	name := s.first(TableSuffix)
	s.files[name], s.live[name] = b, int64(len(b))
}

func TestBrokenBlocks(t *testing.T) {
	s := newSample(t)
	s.replaceTable(tableWith(t, func(o *sstable.WriterOptions) { o.Checksum = sstblock.ChecksumTypeXXHash64 }, setKey))
	expectOff(t, s.check(), "blocks", "Store")

	// Before the footer, a block that the layout does not list.
	s = newSample(t)
	name := s.first(TableSuffix)
	l, err := s.decoder.layout(s.file(name))
	noError(t, err)
	s.replaceTable(slices.Insert(s.files[name], int(l.Footer.Offset), make([]byte, footerBytesMax)...))
	expectUnsupported(t, s.decoder.Verify(name, s.file(name)), "blocks")
	expectOff(t, s.check(), "blocks", "Store")

	blocks := []Block{{Offset: 0, Length: 5}, {Offset: 10, Length: 5}, {Offset: 20, Length: 5}}
	noError(t, checkCoverage(blocks, 30))
	for _, listed := range [][]Block{nil, blocks[1:], {blocks[0], blocks[2]}} {
		expectUnsupported(t, checkCoverage(listed, 30), "blocks")
	}
}

func TestPebbleBlobIndex(t *testing.T) {
	for isRewritten, s := range map[bool]*sample{false: newSample(t), true: largeSample(t)} {
		name := s.first(BlobSuffix)
		if index, err := readBlobIndex(s.file(name)); err != nil || (len(index.virtual) > 0) != isRewritten {
			t.Fatalf("rewritten: %v, and the index is %+v: %v", isRewritten, index, err)
		}
		expectFlipsFound(t, s, name)
	}
}

func TestBrokenBlobIndex(t *testing.T) {
	const version, columns, rows, secondType = 4, 5, 7, 16 // offsets in the index
	for _, at := range []uint64{version, columns, rows, rows + 3, secondType} {
		s := newSample(t)
		name := s.first(BlobSuffix)
		index, err := readBlobIndex(s.file(name))
		noError(t, err)
		s.files[name][index.own.Offset+at]++
		seal(s.files[name], index.own)
		expectOff(t, s.check(), "blob index", "Store")
		expectUnsupported(t, s.decoder.Verify(name, s.file(name)), "blob index")
		_, err = NewBlobReader(func() (File, func()) { return s.file(name), func() {} }, true)
		expectUnsupported(t, err, "blob index")
	}
}

func TestPebbleRows(t *testing.T) {
	noError(t, newSample(t).checkRows())
	noError(t, largeSample(t).checkRows())
}

func TestBrokenRows(t *testing.T) {
	withoutColumns := func(o *sstable.WriterOptions) { o.TableFormat = sstable.TableFormatPebblev4 }
	merge := func(w *sstable.Writer) error { return w.Merge([]byte("key"), nil) }
	for _, table := range [][]byte{
		tableWith(t, withoutColumns, setKey),
		tableWith(t, func(*sstable.WriterOptions) {}, merge),
	} {
		s := newSample(t)
		blocks, _ := s.decoder.DataBlocks(fileOf(table))
		_, err := ReadRows(fileOf(table), blocks[0])
		expectUnsupported(t, err, "rows")
		s.replaceTable(table)
		expectUnsupported(t, s.checkRows(), "rows")
	}
	s := newSample(t) // handles that mean another value
	s.values["key0000"], s.values["key0001"] = s.values["key0001"], s.values["key0000"]
	expectUnsupported(t, s.check().Salvage, "rows")
}

// checkedFS opens tables and blob files as CheckedFiles.
type checkedFS struct {
	vfs.FS
	decoder *Decoder
	opened  chan *CheckedFile
}

type checkedVFSFile struct {
	vfs.File
	checked *CheckedFile
}

func (f checkedVFSFile) ReadAt(b []byte, offset int64) (int, error) {
	return f.checked.ReadAt(b, offset)
}

func (c checkedFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	file, err := c.FS.Open(name, opts...)
	if err != nil || !IsTable(name) {
		return file, err
	}
	info, _ := file.Stat()
	checked, err := c.decoder.NewCheckedFile(name, File{file, info.Size()})
	c.opened <- checked
	return checkedVFSFile{file, checked}, err
}

// TestPebbleReads: scans, a flush and a compaction switch off the check of no file.
func TestPebbleReads(t *testing.T) {
	s := largeSample(t)
	files := checkedFS{s.fs, s.decoder, make(chan *CheckedFile, 100)}
	s.fs = files
	noError(t, s.run(func(db *sampleDB) error {
		return errors.Join(s.fetch(db.DB), db.write(s.keys[:9], 'a'),
			db.Compact(db.ctx, []byte("a"), []byte("z"), false), s.fetch(db.DB))
	}))
	if close(files.opened); len(files.opened) < 3 {
		t.Errorf("only %d files were read", len(files.opened))
	}
	for f := range files.opened {
		if f.isUnchecked.Load() {
			t.Errorf("Pebble has read something else than a block of %s", f.name)
		}
	}
}

type readerAtFunc func([]byte, int64) (int, error)

func (f readerAtFunc) ReadAt(b []byte, offset int64) (int, error) { return f(b, offset) }

// TestBrokenReads: a Pebble that reads pages gets the bytes of an intact file, and no report of corruption.
func TestBrokenReads(t *testing.T) {
	s := largeSample(t)
	for _, name := range []string{s.first(TableSuffix), s.first(BlobSuffix)} {
		content := s.files[name]
		var failing error
		open := func() *CheckedFile {
			f, err := s.decoder.NewCheckedFile(name, File{readerAtFunc(func(b []byte, offset int64) (int, error) {
				if failing != nil && offset > 0 {
					return 0, failing
				}
				return bytes.NewReader(content).ReadAt(b, offset)
			}), int64(len(content))})
			noError(t, err)
			return f
		}
		var got bytes.Buffer
		_, err := io.CopyBuffer(struct{ io.Writer }{&got}, io.NewSectionReader(open(), 0, 1<<30), make([]byte, 4096))
		if err != nil || !bytes.Equal(got.Bytes(), content) {
			t.Errorf("%s: %d of %d bytes are read: %v", name, got.Len(), len(content), err)
		}

		f := open()
		failing = syscall.ENOMEM // for the index
		if _, err := f.ReadAt(make([]byte, 4096), 0); !errors.Is(err, failing) {
			t.Errorf("%s: without its index: %v", name, err)
		}
		failing = nil

		blocks, err := s.decoder.blocks(name, s.file(name))
		noError(t, err)
		for _, h := range blocks { // the read of a corrupt block is still rejected, even that of the index
			content[h.Offset] ^= 1
			_, err := open().ReadAt(make([]byte, h.Length+trailerBytes), int64(h.Offset))
			if content[h.Offset] ^= 1; !errors.As(err, new(*InvalidError)) {
				t.Errorf("%s: the corrupt block %v: %v", name, h, err)
			}
		}
	}
}

// addBlocks adds the decompressed blocks of the files with a suffix as seeds.
func addBlocks(f *testing.F, suffix string) {
	s := newSample(f)
	for _, name := range s.matching("*" + suffix) {
		blocks, err := s.decoder.blocks(name, s.file(name))
		noError(f, err)
		for _, h := range blocks {
			b, err := readBlock(s.file(name), h)
			noError(f, err)
			f.Add(b)
		}
	}
}

// blockOf returns a file of one block with a valid checksum, without which a fuzzer would reach no decoder.
func blockOf(payload []byte) (File, Block) {
	b, h := slices.Concat(payload, make([]byte, trailerBytes)), Block{Length: uint64(len(payload))}
	seal(b, h)
	return fileOf(b), h
}

func FuzzRows(f *testing.F) {
	addBlocks(f, TableSuffix)
	f.Fuzz(func(t *testing.T, b []byte) {
		file, h := blockOf(b)
		if _, err := ReadRows(file, h); err != nil && !errors.Is(err, ErrUnsupported) {
			t.Errorf("an intact block: %v", err)
		}
		if found := findBlocks(file); len(found) == 0 {
			t.Error("the block is not found")
		}
	})
}

func FuzzBlob(f *testing.F) {
	addBlocks(f, BlobSuffix)
	f.Fuzz(func(t *testing.T, b []byte) {
		for end := range uint64(300) {
			index := blobIndex{own: Block{Offset: end}}
			if index.decode(b) == nil &&
				checkCoverage(append(index.blocks, index.own), int64(end)+trailerBytes) != nil {
				t.Errorf("the index %+v has gaps", index)
			}
			if len(b) >= 4 && binary.LittleEndian.Uint32(b) > 1000 {
				break // each call may take long
			}
		}
		file, h := blockOf(b)
		r := BlobReader{open: func() (File, func()) { return file, func() {} }, index: blobIndex{blocks: []Block{h}}}
		const length = 2 * sampleBlobValueBytes
		if v := r.Value(ValueHandle{length: length}); v != nil && len(v) != length {
			t.Errorf("the value has %d bytes", len(v))
		}
	})
}
