package etcddata

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"io"
	"math"
)

// bbolt itself writes only to a file. boltWriter produces the same format as a stream:
//
//	meta | meta | leaf ... leaf branch leaf ... leaf branch branch | next bucket ... | leaf that lists the buckets
//
//	page = ID u64, flags u16, count u16, overflow pages u32, count elements, their keys and values, padding
//	meta = page header, magic u32, version u32, page size u32, flags u32, root page u64, sequence u64,
//	       freelist page u64, number of pages u64, transaction u64, FNV-1a u64
//
// A branch follows its children, so only the meta pages refer to later pages. Like etcd's files, it has no freelist.

const (
	boltMagic, boltVersion = 0xed0cdaed, 2
	boltPageBytes          = 4096
	metaPage               = 4
	noFreelist             = math.MaxUint64

	// branchChildren is the fanout. A page fits one more revision, which the last branch of a level may need.
	branchChildren = 119
	// inlineBytesMax is the largest bucket that is stored in its parent's page, as in bbolt.
	inlineBytesMax = boltPageBytes / 4
)

var (
	native  = binary.NativeEndian // bbolt maps pages to structs
	padding [boltPageBytes]byte
)

// boltWriter bulk-loads B+trees from sorted records. It holds one leaf, and one branch for each level.
type boltWriter struct {
	out   io.Writer // receives the pages after the meta pages
	pages uint64    // the ID of the next page
	err   error     // the first error; nothing is written after it
	page  []byte    // a buffer for encoding

	buckets leaf

	// These describe the current bucket.
	leaf    leaf
	lastKey []byte
	levels  [][]child // pages that have no parent yet; level 0 has leaves
}

type child struct {
	firstKey []byte
	page     uint64
}

func newBoltWriter(out io.Writer) *boltWriter {
	return &boltWriter{out: out, pages: metaPages, buckets: leaf{flags: bucketElement}}
}

// put adds a record to the current bucket. Keys must ascend.
func (w *boltWriter) put(key, value []byte) {
	if w.err == nil && bytes.Compare(key, w.lastKey) <= 0 {
		w.err = fmt.Errorf("record %q is out of order after %q", key, w.lastKey)
	}
	if w.err != nil {
		return
	}
	w.lastKey = append(w.lastKey[:0], key...)
	// A mostly empty leaf overflows instead. Otherwise values of just over half a page would double the file size.
	size := w.leaf.size()
	if free := paddingBytes(size); elementBytes+len(key)+len(value) > free && free <= size/8 {
		w.flushLeaf()
	}
	w.leaf.add(key, value)
}

// endBucket stores the records that were put since the last call as a bucket. Names must ascend.
func (w *boltWriter) endBucket(name string) {
	value := make([]byte, bucketHeadBytes)
	if len(w.levels) == 0 && w.leaf.size() <= inlineBytesMax {
		value = w.leaf.appendPage(value)
	} else {
		w.flushLeaf()
		level := 0
		for ; len(w.levels[level]) > 1; level++ {
			w.flushBranch(level, len(w.levels[level]))
		}
		native.PutUint64(value, w.levels[level][0].page)
	}
	w.buckets.add([]byte(name), value)
	w.leaf, w.lastKey, w.levels = leaf{}, nil, nil
}

// finish writes the list of buckets. It returns the meta pages, which belong before all that was written, and the size
// of the file with them.
func (w *boltWriter) finish() (head []byte, size int64, err error) {
	root := w.writePage(w.buckets.appendPage(nil))
	for id := range uint64(metaPages) {
		p := appendPageHead(nil, metaPage, 0)
		native.PutUint64(p, id)
		p = appendUint32s(native.AppendUint32(p, boltMagic), boltVersion, boltPageBytes, 0)
		for _, n := range []uint64{root, 0, noFreelist, w.pages, id} {
			p = native.AppendUint64(p, n)
		}
		sum := fnv.New64a()
		sum.Write(p[pageHeadBytes:])
		head = append(head, pad(native.AppendUint64(p, sum.Sum64()))...)
	}
	return head, int64(w.pages) * boltPageBytes, w.err
}

func (w *boltWriter) flushLeaf() {
	l := &w.leaf
	w.addChild(0, child{bytes.Clone(l.data[:l.records[0].keyBytes]), w.writePage(l.appendPage(w.page[:0]))})
	l.records, l.data = l.records[:0], l.data[:0]
}

func (w *boltWriter) addChild(level int, c child) {
	if level == len(w.levels) {
		w.levels = append(w.levels, nil)
	}
	// Two are held back for the last branch: bbolt panics when it deletes below a branch that has only one child.
	if w.levels[level] = append(w.levels[level], c); len(w.levels[level]) == branchChildren+2 {
		w.flushBranch(level, branchChildren)
	}
}

// flushBranch writes the parent of the first n pages of a level.
func (w *boltWriter) flushBranch(level, n int) {
	children := w.levels[level][:n]
	w.levels[level] = w.levels[level][n:]
	p, offset := appendPageHead(w.page[:0], branchPage, n), n*elementBytes
	for _, c := range children {
		p = native.AppendUint64(appendUint32s(p, offset, len(c.firstKey)), c.page)
		offset += len(c.firstKey) - elementBytes // an offset is relative to its element
	}
	for _, c := range children {
		p = append(p, c.firstKey...)
	}
	w.addChild(level+1, child{children[0].firstKey, w.writePage(p)})
}

// writePage completes the header of a page, writes it, and returns its ID.
func (w *boltWriter) writePage(p []byte) uint64 {
	w.page = pad(p)
	id, n := w.pages, len(w.page)/boltPageBytes
	w.pages += uint64(n)
	native.PutUint64(w.page, id)
	native.PutUint32(w.page[12:], uint32(n-1))
	if w.err == nil {
		_, w.err = w.out.Write(w.page)
	}
	return id
}

// leaf collects the records of a leaf page.
type leaf struct {
	flags   int // of each element
	records []recordSize
	data    []byte
}

type recordSize struct{ keyBytes, valueBytes int }

func (l *leaf) size() int {
	return pageHeadBytes + elementBytes*len(l.records) + len(l.data)
}

func (l *leaf) add(key, value []byte) {
	l.records = append(l.records, recordSize{len(key), len(value)})
	l.data = append(append(l.data, key...), value...)
}

func (l *leaf) appendPage(p []byte) []byte {
	p = appendPageHead(p, leafPage, len(l.records))
	offset := len(l.records) * elementBytes
	for _, r := range l.records {
		p = appendUint32s(p, l.flags, offset, r.keyBytes, r.valueBytes)
		offset += r.keyBytes + r.valueBytes - elementBytes
	}
	return append(p, l.data...)
}

// appendPageHead leaves the ID and the overflow zero.
func appendPageHead(p []byte, flags uint16, count int) []byte {
	p = native.AppendUint16(native.AppendUint64(p, 0), flags)
	return native.AppendUint32(native.AppendUint16(p, uint16(count)), 0)
}

func appendUint32s(p []byte, all ...int) []byte {
	for _, n := range all {
		p = native.AppendUint32(p, uint32(n))
	}
	return p
}

func paddingBytes(size int) int { return -size & (boltPageBytes - 1) }

func pad(p []byte) []byte { return append(p, padding[:paddingBytes(len(p))]...) }
