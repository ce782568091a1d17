package pebblefmt

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	sstblock "github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
)

// A salvage decodes tables and blob files block by block. Pebble's iterators cannot skip a corrupt block, and need the
// index at the end of the file.

// DataBlocks returns the data blocks of a table. Without an index, some may be missing, and other blocks follow them.
func (d *Decoder) DataBlocks(table File) (blocks []Block, indexed bool) {
	l, err := d.layout(table)
	if err != nil {
		return findBlocks(table), false
	}
	for _, h := range l.Data {
		blocks = append(blocks, h.Handle)
	}
	return blocks, true
}

// findBlocks finds the blocks of a file without an index, up to the first corrupt one. Each ends where the next four
// bytes are its checksum.
func findBlocks(file File) (blocks []Block) {
	r := bufio.NewReader(io.NewSectionReader(file, 0, file.Size))
	for h, sum := (Block{}), ^uint32(0); ; {
		b, err := r.Peek(trailerBytes)
		if err != nil {
			return blocks
		}
		if sum = castagnoli[byte(sum)^b[0]] ^ sum>>8; maskChecksum(^sum) != binary.LittleEndian.Uint32(b[1:]) {
			h.Length++
			r.Discard(1)
			continue
		}
		blocks = append(blocks, h)
		h, sum = Block{Offset: h.Offset + h.Length + trailerBytes}, ^uint32(0)
		r.Discard(trailerBytes)
	}
}

// Row is a record of a table: a write or a deletion of a key. Of the rows with one key, in all tables, that with the
// highest sequence number counts.
type Row struct {
	Key      []byte
	Sequence uint64
	Where    Where
	Value    []byte      // if it is InRow
	Handle   ValueHandle // if it is InBlob
}

// Where says where the value of a row is.
type Where byte

const (
	Deleted Where = iota // the row is a deletion
	InRow
	InBlob
	InValueBlock // not decoded: Pebble puts only values there whose key follows another with the same prefix
)

// ValueHandle locates a value in a blob file.
type ValueHandle struct {
	Reference            int // which of the table's blob files: an index into Table.Blobs
	block, index, length uint32
}

// The columns of a data block, whose header is at offset 4.
const columnPrefix, columnSuffix, columnTrailer, columnValue, columnExternal, dataColumns = 0, 1, 2, 4, 5, 7

// ReadRows decodes a data block. It returns ErrUnsupported if the block is intact, and is no data block that it knows.
func ReadRows(table File, h Block) ([]Row, error) {
	b, err := readBlock(table, h)
	if err != nil {
		return nil, err
	}
	rows, err := decodeRows(b)
	if err != nil {
		return nil, Unsupported("rows", err)
	}
	return rows, nil
}

func decodeRows(b []byte) (rows []Row, err error) {
	err = catchPanic(func() error {
		d, err := decodeColumns(b, 4, dataColumns)
		if err != nil {
			return err
		}
		if d.Rows() > 8*len(b) {
			return fmt.Errorf("a block of %d bytes claims %d rows", len(b), d.Rows())
		}
		prefixes, suffixes, trailers := d.PrefixBytes(columnPrefix), d.RawBytes(columnSuffix), d.Uints(columnTrailer)
		values, external := d.RawBytes(columnValue), d.Bitmap(columnExternal)
		for i := range d.Rows() {
			trailer := pebble.InternalKeyTrailer(trailers.At(i))
			key := [][]byte{prefixes.SharedPrefix(), prefixes.RowBundlePrefix(i), prefixes.RowSuffix(i), suffixes.At(i)}
			if slices.ContainsFunc(append(key, values.At(i)), func(part []byte) bool { return len(part) > len(b) }) {
				return fmt.Errorf("row %d is longer than its block", i)
			}
			row := Row{Key: slices.Concat(key...), Sequence: uint64(trailer.SeqNum())}
			if err := row.setValue(trailer.Kind(), values.At(i), external.At(i)); err != nil {
				return err
			}
			rows = append(rows, row)
		}
		return nil
	})
	return rows, err
}

// setValue rejects a kind that it does not know: as a deletion or as a write, the row could change the result.
func (r *Row) setValue(kind pebble.InternalKeyKind, value []byte, isExternal bool) error {
	switch {
	case kind == pebble.InternalKeyKindDelete, kind == pebble.InternalKeyKindDeleteSized:
		r.Where = Deleted
	case kind != pebble.InternalKeyKindSet && kind != pebble.InternalKeyKindSetWithDelete:
		return fmt.Errorf("a row has the kind %d", kind)
	case !isExternal:
		r.Where, r.Value = InRow, value
	case len(value) > 0 && sstblock.ValuePrefix(value[0]).IsBlobValueHandle():
		// Pebble decodes the numbers without bounds checks.
		preface, rest := blob.DecodeInlineHandlePreface(slices.Concat(value[1:], make([]byte, 4*binary.MaxVarintLen32)))
		suffix := blob.DecodeHandleSuffix(rest)
		r.Where = InBlob
		r.Handle = ValueHandle{
			int(preface.ReferenceID), uint32(suffix.BlockID), uint32(suffix.ValueID), preface.ValueLen,
		}
	default:
		r.Where = InValueBlock
	}
	return nil
}

// BlobReader reads the values of a blob file that may be corrupt. It caches one block.
type BlobReader struct {
	open  func() (_ File, done func())
	index blobIndex

	cached Block
	values colblk.RawBytes
}

// NewBlobReader reads the index of a blob file. Only an original file, which was never rewritten, can do without it.
// The reader calls open for each block, so that there may be more readers than file descriptors. Its only error is
// ErrUnsupported, with a reader that finds no value.
func NewBlobReader(open func() (_ File, done func()), isOriginal bool) (*BlobReader, error) {
	file, done := open()
	defer done()
	index, err := readBlobIndex(file)
	switch {
	case errors.Is(err, ErrUnsupported):
		return &BlobReader{open: open}, err
	case err != nil && isOriginal:
		index.blocks = findBlocks(file)
	}
	return &BlobReader{open: open, index: index}, nil
}

// DropCache frees the cached block.
func (r *BlobReader) DropCache() { *r = BlobReader{open: r.open, index: r.index} }

// Value returns a value, or nil if it is unreadable or does not fit the handle.
func (r *BlobReader) Value(h ValueHandle) (value []byte) {
	_ = catchPanic(func() error {
		at := uint64(h.block)
		if len(r.index.virtual) > 0 {
			at = r.index.virtual[at]
		}
		if block := r.index.blocks[uint32(at)]; block != r.cached {
			file, done := r.open()
			defer done()
			b, err := readBlock(file, block)
			if err != nil {
				return err
			}
			d, err := decodeColumns(b, 0, 1)
			if err != nil {
				return err
			}
			r.cached, r.values = block, d.RawBytes(0)
		}
		if i := int(at>>32) + int(h.index); i < r.values.Slices() && len(r.values.At(i)) == int(h.length) {
			value = r.values.At(i)
		}
		return nil
	})
	return value
}
