package disk

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	sstblock "github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"

	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
)

var checkpointName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\d{6,20}\.(sst|blob)|(marker\.manifest\.\d{6,20}\.)?MANIFEST-\d{6,20}|` +
		`marker\.format-version\.\d{6,20}\.` + pebble.FormatValueSeparation.String() + `)$`)
})

// checkName returns an error unless a checkpoint of checkpointFormat can have a file of that name.
func checkName(name string) error {
	if !checkpointName().MatchString(name) {
		return fmt.Errorf("unexpected file %q in a checkpoint", name)
	}
	return nil
}

// VerifyFile implements checkpoint.Store. It checks the checksum of every block, and decompresses only the indexes.
// Pebble would detect a corrupt block only when it reads it, and by then the last intact copy may be gone.
func (s *store) VerifyFile(f checkpoint.File, content io.ReaderAt) (err error) {
	if err := checkName(f.Name); err != nil {
		return err
	}
	defer func() {
		if r := recover(); r != nil { // Pebble panics on some invalid files
			err = fmt.Errorf("invalid file: %v", r)
		}
	}()
	file := readable{content, f.Size}
	switch {
	case strings.HasSuffix(f.Name, tableSuffix):
		return verifyTable(file)
	case strings.HasSuffix(f.Name, blobSuffix):
		return verifyBlob(file)
	case strings.HasPrefix(f.Name, manifestPrefix):
		scan, err := scanManifest(content)
		if err == nil && (scan.torn || scan.corrupt || scan.records == 0) {
			err = fmt.Errorf("no valid record at offset %d", scan.end)
		}
		return err
	case f.Size > 0:
		return errors.New("the marker is not empty")
	}
	return nil
}

var tableOptions = sync.OnceValue(func() sstable.ReaderOptions {
	o := &pebble.Options{Comparer: comparer}
	o.EnsureDefaults()
	return o.MakeReaderOptions()
})

func verifyTable(file readable) error {
	r, err := sstable.NewReader(context.Background(), file, tableOptions())
	if err != nil {
		return firstLine{err}
	}
	defer r.Close()
	l, err := r.Layout()
	if err != nil {
		return firstLine{err}
	}
	blocks := slices.Concat(l.Index, l.ValueBlock, []sstblock.Handle{
		l.TopIndex, l.RangeDel, l.RangeKey, l.ValueIndex, l.Properties, l.MetaIndex, l.BlobReferenceIndex,
	})
	for _, h := range l.Data {
		blocks = append(blocks, h.Handle)
	}
	for _, h := range l.Filter {
		blocks = append(blocks, h.Handle)
	}
	blocks = slices.DeleteFunc(blocks, func(h sstblock.Handle) bool { return h.Length == 0 })
	slices.SortFunc(blocks, func(a, b sstblock.Handle) int { return cmp.Compare(a.Offset, b.Offset) })
	return verifyBlocks(file, blocks)
}

// verifyBlob verifies a blob file. Pebble exports no decoder for its index, which is a columnar block with a header of
// 4 bytes. Column 1 has the offset of each block, and then the end of the last.
func verifyBlob(file readable) error {
	ctx := context.Background()
	r, err := blob.NewFileReader(ctx, file, blob.FileReaderOptions{})
	if err != nil {
		return firstLine{err}
	}
	defer r.Close()
	if err := verifyBlocks(file, []sstblock.Handle{r.IndexHandle()}); err != nil { // before Pebble allocates its length
		return err
	}
	index, err := r.ReadIndexBlock(ctx, sstblock.NoReadEnv, nil)
	if err != nil {
		return firstLine{err}
	}
	defer index.Release()
	var d colblk.BlockDecoder
	d.Init(index.BlockData(), 4)
	if int64(d.Rows()) > file.size/sstblock.TrailerLen {
		return fmt.Errorf("the index has %d blocks", d.Rows())
	}
	offsets := colblk.DecodeColumn(&d, 1, d.Rows()+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
	if offsets.At(0) != 0 || offsets.At(d.Rows()) != r.IndexHandle().Offset {
		return errors.New("the index does not cover the file")
	}
	blocks := make([]sstblock.Handle, d.Rows())
	for i := range blocks {
		from, to := offsets.At(i), offsets.At(i+1)
		blocks[i] = sstblock.Handle{Offset: from, Length: to - from - sstblock.TrailerLen}
	}
	return verifyBlocks(file, blocks)
}

// verifyBytes is how much of a file is read at a time, whatever the size of its blocks.
const verifyBytes = 128 << 10

// verifyBlocks checks blocks, in ascending order. Each is followed by its type, and a checksum of both.
func verifyBlocks(file readable, blocks []sstblock.Handle) error {
	w := window{file: file, buf: make([]byte, 0, min(verifyBytes, file.size))}
	for _, h := range blocks {
		size := uint64(file.size)
		if h.Offset > size || h.Length > size || h.Offset+h.Length+sstblock.TrailerLen > size {
			return fmt.Errorf("the block at offset %d is beyond the end of the file", h.Offset)
		}
		sum, at, end := uint32(0), int64(h.Offset), int64(h.Offset+h.Length+1)
		for at < end {
			b, err := w.from(at, 1)
			if err != nil {
				return err
			}
			b = b[:min(int64(len(b)), end-at)]
			sum, at = crc32.Update(sum, castagnoli, b), at+int64(len(b))
		}
		b, err := w.from(end, 4)
		if err != nil {
			return err
		}
		//mutant:false disk-checkpoint-checksum-ignored
		if binary.LittleEndian.Uint32(b) != maskChecksum(sum) {
			return fmt.Errorf("checksum mismatch in the block at offset %d", h.Offset)
		}
	}
	return nil
}

// window is a read buffer.
type window struct {
	file   readable
	offset int64 // of buf
	buf    []byte
}

// from returns at least n bytes, starting at offset. They must be within the file.
func (w *window) from(offset, n int64) ([]byte, error) {
	if offset < w.offset || offset+n > w.offset+int64(len(w.buf)) {
		w.offset, w.buf = offset, w.buf[:min(int64(cap(w.buf)), w.file.size-offset)]
		if err := w.file.ReadAt(context.Background(), w.buf, offset); err != nil {
			return nil, err
		}
	}
	return w.buf[offset-w.offset:], nil
}

// readable is an objstorage.Readable that leaves its file open.
type readable struct {
	content io.ReaderAt
	size    int64
}

func (r readable) ReadAt(_ context.Context, b []byte, offset int64) error {
	if n, err := r.content.ReadAt(b, offset); n < len(b) {
		return err
	}
	return nil
}

func (r readable) Close() error { return nil }
func (r readable) Size() int64  { return r.size }

func (r readable) NewReadHandle(objstorage.ReadBeforeSize) objstorage.ReadHandle {
	h := objstorage.MakeNoopReadHandle(r)
	return &h
}
