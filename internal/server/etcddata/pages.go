package etcddata

import (
	"bytes"
	"fmt"
	"io"
)

// The pages of a bbolt file are checked before bbolt follows them.
//
// bbolt has checksums only for its meta pages, and trusts all others. If a page is its own descendant, a cursor takes
// all memory. A wrong length makes bbolt read other memory of the process. Its own Tx.Check has the same faults.

// The format of a page, in the host's byte order:
//
//	page           = ID u64, type u16, count u16, overflow pages u32, count elements, their keys and values in order
//	branch element = offset of the key from the element u32, key's length u32, child page u64
//	leaf element   = flags u32, offset of the key from the element u32, key's length u32, value's length u32
//	bucket's value = root page u64, sequence u64, and a leaf if the root page is 0
const (
	pageHeadBytes   = 16
	elementBytes    = 16
	bucketHeadBytes = 16

	branchPage, leafPage = 1, 2 // types of pages
	bucketElement        = 1    // a flag
	metaPages            = 2
)

const (
	// pageDepthMax bounds the pages on a path from the root. Each branch has two children or more, so a deeper tree is
	// corrupt.
	pageDepthMax = 64
	// boltKeyBytesMax is bbolt's limit for a key. Of a longer key, only that much is compared.
	boltKeyBytesMax = 32 << 10
	// pageLoadBytesMax is how much of a page with overflow pages is read at once. Beyond it, each key takes a read.
	pageLoadBytesMax = 32 << 10
	// A file with a page size outside this range is corrupt.
	pageBytesMin, pageBytesMax = 512, 16 << 20
)

// checkPageTrees checks all buckets, given the root page of the tree that lists them. It reads each page once, skips
// large values, and keeps one bit for each page.
func checkPageTrees(file io.ReaderAt, size int64, pageBytes int, root uint64) error {
	if pageBytes < pageBytesMin || pageBytes > pageBytesMax {
		return fmt.Errorf("its page size is %d bytes", pageBytes)
	}
	pages := uint64(size / int64(pageBytes))
	c := pageChecker{file: file, pageBytes: int64(pageBytes), pages: pages, used: make([]byte, pages/8+1)}
	return c.checkPage(root, 0, &tree{})
}

type pageChecker struct {
	file      io.ReaderAt
	pageBytes int64
	pages     uint64
	used      []byte               // a bitmap of the pages that have a parent
	buffers   [pageDepthMax][]byte // the page at each depth of the current path
}

// tree is the state of the walk through one B+tree.
type tree struct {
	lastKey   []byte
	mayRepeat bool // the next key may equal lastKey, as the first key of a page equals its key in the parent
}

// extent is a part of a page, or a page with its overflow pages.
type extent struct {
	page         uint64 // for errors
	offset, size int64  // in the file
	start        []byte // as much of it as is in memory
}

// part needs a range within the extent.
func (e extent) part(from, size int64) extent {
	loaded := int64(len(e.start))
	return extent{e.page, e.offset + from, size, e.start[min(from, loaded):min(from+size, loaded)]}
}

func (e extent) corrupt(problem string) error { return fmt.Errorf("page %d %s", e.page, problem) }

// read returns a range of an extent.
func (c *pageChecker) read(e extent, from, size int64) ([]byte, error) {
	if from+size > e.size {
		return nil, e.corrupt("has a record that does not fit in it")
	}
	if from+size <= int64(len(e.start)) {
		return e.start[from : from+size], nil
	}
	b := make([]byte, size)
	_, err := c.file.ReadAt(b, e.offset+from)
	return b, err
}

func (c *pageChecker) checkPage(id uint64, depth int, t *tree) error {
	page := extent{page: id, offset: int64(id) * c.pageBytes}
	switch {
	case id < metaPages || id >= c.pages:
		return page.corrupt("is missing")
	case depth >= pageDepthMax:
		return page.corrupt("is nested too deeply")
	case c.buffers[depth] == nil:
		c.buffers[depth] = make([]byte, max(c.pageBytes, pageLoadBytesMax))
	}
	page.start = c.buffers[depth][:c.pageBytes]
	if _, err := c.file.ReadAt(page.start, page.offset); err != nil {
		return err
	}
	count := 1 + uint64(native.Uint32(page.start[12:]))
	switch {
	case native.Uint64(page.start) != id:
		return page.corrupt("has a wrong ID")
	case count > c.pages-id:
		return page.corrupt("is longer than the file")
	}
	for i := id; i < id+count; i++ {
		bit := byte(1) << (i % 8)
		if c.used[i/8]&bit != 0 {
			return fmt.Errorf("page %d is used twice", i)
		}
		c.used[i/8] |= bit
	}
	page.size = int64(count) * c.pageBytes
	if hasSeveralKeys := native.Uint16(page.start[10:]) > 1; hasSeveralKeys && count > 1 {
		page.start = page.start[:min(page.size, int64(cap(page.start)))]
		if _, err := c.file.ReadAt(page.start[c.pageBytes:], page.offset+c.pageBytes); err != nil {
			return err
		}
	}
	return c.checkElements(page, depth, t, true)
}

// checkElements checks the content of a page, and all pages below it.
func (c *pageChecker) checkElements(page extent, depth int, t *tree, mayBeBranch bool) error {
	head, err := c.read(page, 0, pageHeadBytes)
	if err != nil {
		return err
	}
	kind, count := native.Uint16(head[8:]), int64(native.Uint16(head[10:]))
	isBranch := kind == branchPage && mayBeBranch && count > 0
	if !isBranch && kind != leafPage {
		return page.corrupt("has a wrong type")
	}
	elements, err := c.read(page, pageHeadBytes, count*elementBytes)
	if err != nil {
		return err
	}
	end := pageHeadBytes + count*elementBytes
	for i := range count {
		e := parseElement(elements[i*elementBytes:], isBranch)
		keyOffset := pageHeadBytes + i*elementBytes + e.offset
		if keyOffset < end { // or a small file could have any amount of data
			return page.corrupt("has records that overlap")
		}
		end = keyOffset + e.keyBytes + e.valueBytes
		if end > page.size {
			return page.corrupt("has a record that does not fit in it")
		}
		key, err := c.read(page, keyOffset, min(e.keyBytes, boltKeyBytesMax))
		if err != nil {
			return err
		}
		order := bytes.Compare(key, t.lastKey)
		if order < 0 || order == 0 && !t.mayRepeat {
			return page.corrupt("has keys that are out of order")
		}
		t.lastKey = append(t.lastKey[:0], key...)
		t.mayRepeat = isBranch || len(key) == boltKeyBytesMax
		switch {
		case isBranch:
			err = c.checkPage(e.child, depth+1, t)
		case e.isBucket:
			err = c.checkBucket(page.part(end-e.valueBytes, e.valueBytes), depth+1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *pageChecker) checkBucket(value extent, depth int) error {
	head, err := c.read(value, 0, bucketHeadBytes)
	switch {
	case err != nil:
		return err
	case depth >= pageDepthMax:
		return value.corrupt("is nested too deeply")
	case native.Uint64(head) != 0:
		return c.checkPage(native.Uint64(head), depth, &tree{})
	}
	return c.checkElements(value.part(bucketHeadBytes, value.size-bucketHeadBytes), depth, &tree{}, false)
}

type element struct {
	offset, keyBytes, valueBytes int64
	child                        uint64
	isBucket                     bool
}

func parseElement(b []byte, isBranch bool) element {
	field := func(i int) int64 { return int64(native.Uint32(b[4*i:])) }
	if isBranch {
		return element{offset: field(0), keyBytes: field(1), child: native.Uint64(b[8:])}
	}
	return element{isBucket: field(0)&bucketElement != 0, offset: field(1), keyBytes: field(2), valueBytes: field(3)}
}
