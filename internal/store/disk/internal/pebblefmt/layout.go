package pebblefmt

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
)

// Decoder reads the files of databases with one order of keys.
type Decoder struct{ options sstable.ReaderOptions }

// NewDecoder returns a decoder for the tables that were written with a comparer. It rejects all others.
func NewDecoder(comparer *pebble.Comparer) *Decoder {
	o := &pebble.Options{Comparer: comparer}
	o.EnsureDefaults()
	return &Decoder{o.MakeReaderOptions()}
}

// blocks returns all blocks that the index of a table or a blob file lists, in ascending order.
func (d *Decoder) blocks(name string, file File) ([]Block, error) {
	if strings.HasSuffix(name, BlobSuffix) {
		index, err := readBlobIndex(file)
		return append(index.blocks, index.own), err
	}
	l, err := d.layout(file)
	if err != nil {
		return nil, err
	}
	blocks := slices.Concat(l.Index, l.ValueBlock, []Block{
		l.TopIndex, l.RangeDel, l.RangeKey, l.ValueIndex, l.Properties, l.MetaIndex, l.BlobReferenceIndex,
	})
	for _, h := range l.Data {
		blocks = append(blocks, h.Handle)
	}
	for _, h := range l.Filter {
		blocks = append(blocks, h.Handle)
	}
	blocks = slices.DeleteFunc(blocks, func(h Block) bool { return h == Block{} })
	slices.SortFunc(blocks, func(a, b Block) int { return cmp.Compare(a.Offset, b.Offset) })
	return blocks, nil
}

func (d *Decoder) layout(table File) (l *sstable.Layout, _ error) {
	err := read(table, func(file *readable) error {
		r, err := sstable.NewReader(context.Background(), file, d.options)
		if err != nil {
			return err
		}
		defer r.Close()
		l, err = r.Layout()
		return err
	})
	return l, err
}

// blobIndex is the index of a blob file, for which Pebble exports no decoder. It is a columnar block:
//
//	length of column 0, 4 bytes | header | column 0: virtual | column 1: each block's offset, and the end of the last
//
// A handle names a value by a block and a position in it. A rewrite of the file drops the garbage and joins blocks, but
// leaves the handles in the tables as they are. So its index maps each original block to a new one. If the values of
// the original block 7 now start at position 3 of block 2, virtual[7] is 3<<32 | 2.
type blobIndex struct {
	own     Block    // the index itself
	blocks  []Block  // of values
	virtual []uint64 // empty unless the file was rewritten
}

func readBlobIndex(file File) (index blobIndex, err error) {
	if index.own, err = readBlobFooter(file); err != nil {
		return index, err
	}
	if err := verifyBlocks(file, []Block{index.own}); err != nil { // before its length is allocated
		return index, err
	}
	b, err := readBlock(file, index.own)
	if err != nil {
		return index, err
	}
	if err := index.decode(b); err != nil {
		return blobIndex{own: index.own}, Unsupported("blob index", err)
	}
	return index, nil
}

// readBlobFooter verifies the footer of a blob file, and returns where the index is.
func readBlobFooter(file File) (index Block, _ error) {
	err := read(file, func(file *readable) error {
		r, err := blob.NewFileReader(context.Background(), file, blob.FileReaderOptions{})
		if err != nil {
			return err
		}
		index = r.IndexHandle()
		return r.Close()
	})
	return index, err
}

// decode accepts only an index whose blocks fill the file up to x.own.
func (x *blobIndex) decode(b []byte) error {
	return catchPanic(func() error {
		d, err := decodeColumns(b, 4, 2)
		if err != nil {
			return err
		}
		blocks, virtualBlocks := d.Rows(), int(binary.LittleEndian.Uint32(b))
		// A column of equal numbers takes no space, so the size of b does not bound these counts.
		if uint64(blocks) > x.own.Offset/trailerBytes || uint(virtualBlocks) > virtualBlocksMax {
			return fmt.Errorf("the index claims %d blocks and %d original ones, too many for %d bytes of values",
				blocks, virtualBlocks, x.own.Offset)
		}
		virtual := colblk.DecodeColumn(d, 0, virtualBlocks, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
		offsets := colblk.DecodeColumn(d, 1, blocks+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
		for i := range virtualBlocks {
			x.virtual = append(x.virtual, virtual.At(i))
		}
		for i := range blocks {
			from, to := offsets.At(i), offsets.At(i+1)
			if to < from || to-from < trailerBytes {
				return fmt.Errorf("the index has a block from offset %d to %d", from, to)
			}
			x.blocks = append(x.blocks, Block{Offset: from, Length: to - from - trailerBytes})
		}
		if offsets.At(0) != 0 || offsets.At(blocks) != x.own.Offset {
			return fmt.Errorf("the index lists the bytes from %d to %d, but the values are from 0 to %d",
				offsets.At(0), offsets.At(blocks), x.own.Offset)
		}
		return nil
	})
}

// virtualBlocksMax is enough for an original blob file of 32 GiB or more.
const virtualBlocksMax = 1 << 24

// decodeColumns starts to decode a columnar block, whose header is at an offset. Pebble reads the columns through
// unsafe pointers, so this first checks that it has the expected ones, and that each starts within b.
func decodeColumns(b []byte, offset, columns int) (*colblk.BlockDecoder, error) {
	const headerBytes, columnBytes = 1 + 2 + 4, 1 + 4 // version, columns and rows; type and offset
	first := offset + headerBytes + columns*columnBytes
	if len(b) <= first {
		return nil, fmt.Errorf("a block of %d bytes is too short for %d columns", len(b), columns)
	}
	if h := colblk.DecodeHeader(b[offset:]); h.Version != 1 || int(h.Columns) != columns {
		return nil, fmt.Errorf("a block has version %d and %d columns, instead of 1 and %d",
			h.Version, h.Columns, columns)
	}
	for i := range columns {
		at := binary.LittleEndian.Uint32(b[offset+headerBytes+i*columnBytes+1:])
		if uint64(at) >= uint64(len(b)) {
			return nil, fmt.Errorf("column %d starts at offset %d of a block of %d bytes", i, at, len(b))
		}
	}
	d := new(colblk.BlockDecoder)
	d.Init(b, uint32(offset))
	return d, nil
}
