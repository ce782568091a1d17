package kv

import (
	"context"
	"errors"
	"hash/crc32"
	"sync"

	"github.com/balsa-raft/balsa/internal/store/keyorder"
)

// hash hashes the history up to a revision.
func (d *backend) hash(v *view, revision int64, sum *historySum) error {
	sum.anyKept = d.count(v, "", "", revision) > 0
	h := &historyScan{ctx: context.Background(), view: v, revision: revision, values: true}
	err := h.inWindows(&hashWindow{scan: h, sum: sum})
	if err != errUseSeeks {
		return err
	}
	return h.bySeeks(func(s *survivor) {
		if s.hashedBy(sum) {
			sum.buf = appendHashed(sum.buf[:0], s.key, s.Stored)
			sum.write(sum.buf)
		}
	})
}

func (s *survivor) hashedBy(sum *historySum) bool {
	return sum.includes(s.Stored, s.newest && s.Version.Version > 0)
}

// hashWindow is a window that hashes its versions. The CRC of a concatenation follows from the CRCs and lengths of its
// parts. So values are read in the order of their files, and only their CRCs are sorted.
type hashWindow struct {
	scan    *historyScan
	sum     *historySum
	entries []keyorder.Entry // refer to parts
	parts   []crcPart
	buf     []byte

	// The scan fills batches[filling], while the values of the others are read in the background.
	batches [3]hashBatch
	filling int
}

type crcPart struct{ crc, length uint32 }

// crcOf returns the CRC of a version. It reuses buf.
func crcOf(s *survivor, buf *[]byte) crcPart {
	*buf = appendHashed((*buf)[:0], s.key, s.Stored)
	return crcPart{crc32.Checksum(*buf, castagnoli), uint32(len(*buf))}
}

func (w *hashWindow) cost(*survivor) int { return keyorder.EntryBytes + 8 }

func (w *hashWindow) add(r DiskReader, s *survivor) error {
	if !s.hashedBy(w.sum) {
		return nil
	}
	if s.handle.File == 0 {
		w.addPart(s.position(), crcOf(s, &w.buf))
		return nil
	}
	b := &w.batches[w.filling]
	b.add(s)
	if !b.isFull(r.SortBytes()) {
		return nil
	}
	return w.nextBatch(r)
}

func (w *hashWindow) addPart(at position, part crcPart) {
	w.entries = appendDoubling(w.entries, at.entry(uint32(len(w.parts))))
	w.parts = appendDoubling(w.parts, part)
}

// nextBatch starts to read the batch that was being filled, and empties the oldest one into the window.
func (w *hashWindow) nextBatch(r DiskReader) error {
	if full := &w.batches[w.filling]; len(full.blocks) > 0 {
		full.start(w.scan, r.NewFetcher())
	}
	w.filling = (w.filling + 1) % len(w.batches)
	oldest := &w.batches[w.filling]
	oldest.reading.Wait()
	defer oldest.reset()
	if oldest.err != nil || !w.scan.running() { // a batch is incomplete if the store is closing
		return oldest.err
	}
	for i, e := range oldest.blocks {
		w.addPart(positionOfEntry(oldest.unread.entries[e.Ref]), oldest.parts[i])
	}
	return nil
}

func (w *hashWindow) emit(r DiskReader) error {
	for range w.batches {
		if err := w.nextBatch(r); err != nil {
			return err
		}
	}
	keyorder.Sort(w.entries)
	for i := 0; i < len(w.entries) && w.scan.running(); i++ {
		w.sum.crc = combineCRC(w.sum.crc, w.parts[w.entries[i].Ref])
	}
	return nil
}

func (w *hashWindow) reset() {
	w.entries, w.parts = w.entries[:0], w.parts[:0]
	for i := range w.batches {
		w.batches[i].reset()
	}
}

// hashBatch holds versions whose values have not been read. Adjacent keys have their values in many more files than a
// reader keeps open, so reading each at once would decompress a block for each.
type hashBatch struct {
	unread      records
	unreadBytes int
	valueBytes  int
	files       map[uint64]bool
	blocks      []keyorder.Entry // refer to unread.entries

	reading sync.WaitGroup // until it is done, only the goroutine that reads the values may use the batch
	parts   []crcPart      // in the order of blocks
	buf     []byte
	err     error
}

const (
	// A batch has at most 1/hashBatchShare of the size of a sort buffer.
	hashBatchShare = 32
	// A batch ends earlier once it has hashBytesPerFile of values for each of its files. With much less, the blocks
	// that it shares with the next batch, which both read, would add up.
	hashBytesPerFile = 512 << 10
)

func (b *hashBatch) add(s *survivor) {
	if b.files == nil {
		b.files = map[uint64]bool{}
	}
	b.files[s.handle.File] = true
	b.blocks = appendDoubling(b.blocks, blockEntry(s.handle, len(b.blocks)))
	b.unread.add(s)
	b.unreadBytes += recordCost(s)
	b.valueBytes += s.Length
}

func (b *hashBatch) isFull(sortBytes int) bool {
	return b.unreadBytes >= sortBytes/hashBatchShare || b.valueBytes/hashBytesPerFile >= len(b.files)
}

// start reads the values, in the background if the disk allows that, and closes the fetcher.
func (b *hashBatch) start(h *historyScan, values ValueFetcher) {
	d := h.view.backend
	b.reading.Add(1)
	h.fetching.Add(1)
	d.inBackground(func() {
		defer h.fetching.Done()
		defer b.reading.Done()
		b.err = errors.Join(b.readValues(d, values), values.Close())
	})
}

func (b *hashBatch) readValues(d *backend, values ValueFetcher) (err error) {
	keyorder.Sort(b.blocks)
	s := survivor{Stored: new(Stored)}
	for _, e := range b.blocks {
		b.unread.get(b.unread.entries[e.Ref], &s)
		s.Value, err = values.Fetch(s.handle, s.Length)
		if err != nil || d.closing.Load() {
			return err
		}
		b.parts = appendDoubling(b.parts, crcOf(&s, &b.buf))
	}
	return nil
}

// reset keeps an error, which must still stop the store if the window is discarded.
func (b *hashBatch) reset() {
	b.unread.reset()
	clear(b.files)
	b.blocks, b.parts = b.blocks[:0], b.parts[:0]
	b.unreadBytes, b.valueBytes = 0, 0
}

var crcZeros [16 << 10]byte

// combineCRC returns the CRC of two parts, like zlib's crc32_combine. A CRC is linear: the result is that of the second
// part, plus that of the first after as many zeros as the second has bytes, without the initial and final inversion.
func combineCRC(first uint32, second crcPart) uint32 {
	crc := ^first
	for n := int(second.length); n > 0; n -= len(crcZeros) {
		crc = crc32.Update(crc, castagnoli, crcZeros[:min(n, len(crcZeros))])
	}
	return ^crc ^ second.crc
}
