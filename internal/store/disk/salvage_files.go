package disk

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	sstblock "github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
)

// Salvage decodes tables and blob files block by block. Pebble's iterators cannot skip a corrupt block, and need the
// index at the end of the file.

// catchPanic calls do, and returns a panic as an error. Pebble's decoders panic on invalid input.
func catchPanic(do func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("invalid block: %v", r)
		}
	}()
	return do()
}

// openReadable opens a file for reading. One that cannot be opened is empty.
func openReadable(name string) (_ readable, done func()) {
	f, _ := os.Open(name) // the methods of a nil file return errors
	file := readable{content: f}
	if info, err := f.Stat(); err == nil {
		file.size = info.Size()
	}
	return file, func() { f.Close() }
}

// readBlock returns a verified, decompressed block.
func readBlock(file readable, h sstblock.Handle) ([]byte, error) {
	if h.Length > uint64(file.size) {
		return nil, io.ErrUnexpectedEOF
	}
	raw := make([]byte, h.Length+sstblock.TrailerLen)
	if err := file.ReadAt(context.Background(), raw, int64(h.Offset)); err != nil {
		return nil, err
	}
	if !validBlock(raw) {
		return nil, errors.New("checksum mismatch")
	}
	compression, raw := sstblock.CompressionIndicator(raw[h.Length]), raw[:h.Length]
	n, err := sstblock.DecompressedLen(compression, raw)
	if err != nil {
		return nil, err
	}
	b := make([]byte, n, n+16) // a smaller allocation may not be aligned
	return b, sstblock.DecompressInto(compression, raw, b)
}

// findBlocks finds the blocks of a file without an index, up to the first corrupt one. Each ends where the next four
// bytes are its checksum.
func findBlocks(file readable) (blocks []sstblock.Handle) {
	r := bufio.NewReader(io.NewSectionReader(file.content, 0, file.size))
	for h, sum := (sstblock.Handle{}), ^uint32(0); ; {
		b, err := r.Peek(sstblock.TrailerLen)
		if err != nil {
			return blocks
		}
		if sum = castagnoli[byte(sum)^b[0]] ^ sum>>8; maskChecksum(^sum) != binary.LittleEndian.Uint32(b[1:]) {
			h.Length++
			r.Discard(1)
			continue
		}
		blocks = append(blocks, h)
		h, sum = sstblock.Handle{Offset: h.Offset + h.Length + sstblock.TrailerLen}, ^uint32(0)
		r.Discard(sstblock.TrailerLen)
	}
}

// dataBlocks returns the data blocks of a table. Without an index, some may be missing, and other blocks follow them.
func dataBlocks(file readable) (blocks []sstblock.Handle, indexed bool) {
	err := catchPanic(func() error {
		r, err := sstable.NewReader(context.Background(), file, tableOptions())
		if err != nil {
			return err
		}
		defer r.Close()
		l, err := r.Layout()
		for i := 0; err == nil && i < len(l.Data); i++ {
			blocks = append(blocks, l.Data[i].Handle)
		}
		return err
	})
	if err != nil {
		return findBlocks(file), false
	}
	return blocks, true
}

// tableRow is a record of a table.
type tableRow struct {
	key, value []byte
	trailer    pebble.InternalKeyTrailer
	external   bool // value is a handle that locates the actual value
}

// The columns of a data block, after a header of 4 bytes.
const columnPrefix, columnSuffix, columnTrailer, columnValue, columnExternal, dataColumns = 0, 1, 2, 4, 5, 7

func readRows(file readable, h sstblock.Handle) (rows []tableRow, err error) {
	err = catchPanic(func() error {
		b, err := readBlock(file, h)
		if err != nil {
			return err
		}
		if header := colblk.DecodeHeader(b[4:]); header.Version != 1 || header.Columns != dataColumns {
			return errors.New("not a data block")
		}
		var d colblk.BlockDecoder
		d.Init(b, 4)
		prefixes, suffixes, trailers := d.PrefixBytes(columnPrefix), d.RawBytes(columnSuffix), d.Uints(columnTrailer)
		values, external := d.RawBytes(columnValue), d.Bitmap(columnExternal)
		for i := range d.Rows() {
			rows = append(rows, tableRow{
				slices.Concat(prefixes.At(i), suffixes.At(i)), values.At(i),
				pebble.InternalKeyTrailer(trailers.At(i)), external.At(i),
			})
		}
		return nil
	})
	return rows, err
}

// blobHandle returns where the value is, if it is in a blob file. Other external values are of superseded versions.
func (r tableRow) blobHandle() (h blob.InlineHandle, ok bool) {
	if !r.external || len(r.value) == 0 || !sstblock.ValuePrefix(r.value[0]).IsBlobValueHandle() {
		return h, false
	}
	preface, rest := blob.DecodeInlineHandlePreface(r.value[1:])
	return blob.InlineHandle{InlineHandlePreface: preface, HandleSuffix: blob.DecodeHandleSuffix(rest)}, true
}

// blobFile reads the values of a blob file.
type blobFile struct {
	name    string
	blocks  []sstblock.Handle
	virtual []uint64 // of a rewritten file, for each original block: first value << 32 | block

	cached sstblock.Handle
	values colblk.RawBytes
}

// openBlob reads the index of a blob file: see verifyBlob. Only a file that was never rewritten can do without it.
func openBlob(name string, original bool) *blobFile {
	file, done := openReadable(name)
	defer done()
	f := &blobFile{name: name}
	err := catchPanic(func() error {
		r, err := blob.NewFileReader(context.Background(), file, blob.FileReaderOptions{})
		if err != nil {
			return err
		}
		defer r.Close()
		b, err := readBlock(file, r.IndexHandle())
		if err != nil {
			return err
		}
		var d colblk.BlockDecoder
		d.Init(b, 4)
		n := int(binary.LittleEndian.Uint32(b))
		virtual := colblk.DecodeColumn(&d, 0, n, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
		offsets := colblk.DecodeColumn(&d, 1, d.Rows()+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
		for i := range n {
			f.virtual = append(f.virtual, virtual.At(i))
		}
		for i := range d.Rows() {
			from, to := offsets.At(i), offsets.At(i+1)
			f.blocks = append(f.blocks, sstblock.Handle{Offset: from, Length: to - from - sstblock.TrailerLen})
		}
		return nil
	})
	if err != nil && original {
		f.blocks = findBlocks(file)
	}
	return f
}

// value returns a value, or nil if it is unreadable or does not fit the handle.
func (f *blobFile) value(h blob.InlineHandle) (value []byte) {
	_ = catchPanic(func() error {
		at := uint64(h.BlockID)
		if len(f.virtual) > 0 {
			at = f.virtual[at]
		}
		if block := f.blocks[uint32(at)]; block != f.cached {
			file, done := openReadable(f.name)
			defer done()
			b, err := readBlock(file, block)
			if err != nil {
				return err
			}
			var d colblk.BlockDecoder
			d.Init(b, 0)
			f.cached, f.values = block, d.RawBytes(0)
		}
		if i := int(at>>32) + int(h.ValueID); i < f.values.Slices() && len(f.values.At(i)) == int(h.ValueLen) {
			value = f.values.At(i)
		}
		return nil
	})
	return value
}
