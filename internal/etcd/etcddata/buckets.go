package etcddata

import (
	"encoding/binary"
	"fmt"
	"io"
)

// bbolt keeps small buckets in the page of their parent. It copies them out of the file, and believes what they
// say about their own length. If such a bucket is corrupt, bbolt reads on in this process' memory. So the buckets
// are checked before bbolt opens the file.

const (
	pageHeadBytes = 16 // id u64, flags u16, count u16, overflow u32
	// An element of a leaf is flags u32, position u32, key's length u32, value's length u32. One of a branch is
	// position u32, key's length u32, page u64.
	pageElementBytes = 16
	bucketHeadBytes  = 16 // root page u64, 0 for one without pages; sequence u64

	branchPage, leafPage = 1, 2
	bucketElement        = 1
)

func checkBuckets(path string, pageBytes int64, root uint64) error {
	f, size, err := OpenSized(path)
	if err != nil {
		return err
	}
	defer f.Close()
	p := bucketPages{file: f, size: size, pageBytes: pageBytes, left: size / pageBytes}
	return p.check(root)
}

// bucketPages walks through the pages that list the buckets.
type bucketPages struct {
	file            io.ReaderAt
	size, pageBytes int64
	left            int64 // pages that can still be there
}

func (p *bucketPages) check(id uint64) error {
	if p.left--; p.left < 0 || id >= uint64(p.size/p.pageBytes) {
		return fmt.Errorf("page %d is missing", id)
	}
	head := make([]byte, pageHeadBytes)
	if _, err := p.file.ReadAt(head, int64(id)*p.pageBytes); err != nil {
		return err
	}
	length := (1 + int64(binary.LittleEndian.Uint32(head[12:]))) * p.pageBytes
	if length > p.size-int64(id)*p.pageBytes {
		return fmt.Errorf("page %d is longer than the file", id)
	}
	page := make([]byte, length)
	if _, err := p.file.ReadAt(page, int64(id)*p.pageBytes); err != nil {
		return err
	}
	return p.checkPage(id, page)
}

func (p *bucketPages) checkPage(id uint64, page []byte) error {
	elements, err := pageElements(page)
	if err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	switch binary.LittleEndian.Uint16(page[8:]) {
	case branchPage:
		for ; len(elements) > 0; elements = elements[pageElementBytes:] {
			if err := p.check(binary.LittleEndian.Uint64(elements[8:])); err != nil {
				return err
			}
		}
	case leafPage:
		for i := range len(elements) / pageElementBytes {
			value, isBucket, err := leafValue(page, i)
			if err == nil && isBucket {
				err = checkBucket(value)
			}
			if err != nil {
				return fmt.Errorf("page %d, bucket %d: %w", id, i, err)
			}
		}
	}
	return nil
}

// pageElements returns the part of a page that says where its keys are.
func pageElements(page []byte) ([]byte, error) {
	if len(page) < pageHeadBytes {
		return nil, io.ErrUnexpectedEOF
	}
	end := pageHeadBytes + pageElementBytes*int(binary.LittleEndian.Uint16(page[10:]))
	if end > len(page) {
		return nil, fmt.Errorf("it has more keys than fit in it: %w", io.ErrUnexpectedEOF)
	}
	return page[pageHeadBytes:end], nil
}

// leafValue returns the value of an element of a leaf. All elements of the leaf must be there.
func leafValue(page []byte, i int) (value []byte, isBucket bool, err error) {
	at := pageHeadBytes + pageElementBytes*i
	number := func(field int) int64 { return int64(binary.LittleEndian.Uint32(page[at+4*field:])) }
	from := int64(at) + number(1) + number(2)
	to := from + number(3)
	if to > int64(len(page)) {
		return nil, false, fmt.Errorf("it ends outside of its page: %w", io.ErrUnexpectedEOF)
	}
	return page[from:to], number(0)&bucketElement != 0, nil
}

// checkBucket checks a bucket that has no pages of its own.
func checkBucket(b []byte) error {
	if len(b) < bucketHeadBytes {
		return io.ErrUnexpectedEOF
	}
	if binary.LittleEndian.Uint64(b) != 0 {
		return nil // its pages are read at their offsets in the file
	}
	page := b[bucketHeadBytes:]
	elements, err := pageElements(page)
	if err != nil {
		return err
	}
	for i := range len(elements) / pageElementBytes {
		if _, _, err := leafValue(page, i); err != nil {
			return err
		}
	}
	return nil
}
