package kv

import (
	"context"
	"hash/crc32"

	"github.com/balsa-raft/balsa/internal/store/keyorder"
)

// hash hashes the history up to a revision.
func (d *onDisk) hash(v *view, revision int64, sum *historySum) error {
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

	// Versions whose values have not been read. Adjacent keys have their values in many more files than a reader keeps
	// open, so reading each at once would decompress a block for each.
	unread      records
	unreadBytes int
	blocks      []keyorder.Entry // refer to unread.entries
}

type crcPart struct{ crc, length uint32 }

// hashWindow.unread has 1/hashBatchShare of the size of a sort buffer.
const hashBatchShare = 32

func (w *hashWindow) cost(*survivor) int { return keyorder.EntryBytes + 8 }

func (w *hashWindow) add(r DiskReader, s *survivor) error {
	if !s.hashedBy(w.sum) {
		return nil
	}
	if s.handle.File == 0 {
		w.addPart(s)
		return nil
	}
	w.blocks = appendDoubling(w.blocks, blockEntry(s.handle, len(w.blocks)))
	w.unread.add(s)
	w.unreadBytes += recordCost(s)
	if w.unreadBytes < r.SortBytes()/hashBatchShare {
		return nil
	}
	return w.readValues(r)
}

func (w *hashWindow) addPart(s *survivor) {
	w.buf = appendHashed(w.buf[:0], s.key, s.Stored)
	w.entries = appendDoubling(w.entries, s.position().entry(uint32(len(w.parts))))
	w.parts = appendDoubling(w.parts, crcPart{crc32.Checksum(w.buf, castagnoli), uint32(len(w.buf))})
}

func (w *hashWindow) readValues(r DiskReader) (err error) {
	defer w.resetUnread()
	keyorder.Sort(w.blocks)
	s := survivor{Stored: new(Stored)}
	for _, e := range w.blocks {
		w.unread.get(w.unread.entries[e.Ref], &s)
		s.Value, err = r.Fetch(s.handle, s.Length)
		if err != nil || !w.scan.running() {
			return err
		}
		w.addPart(&s)
	}
	return nil
}

func (w *hashWindow) emit(r DiskReader) error {
	if err := w.readValues(r); err != nil {
		return err
	}
	keyorder.Sort(w.entries)
	for i := 0; i < len(w.entries) && w.scan.running(); i++ {
		w.sum.crc = combineCRC(w.sum.crc, w.parts[w.entries[i].Ref])
	}
	return nil
}

func (w *hashWindow) reset() {
	w.entries, w.parts = w.entries[:0], w.parts[:0]
	w.resetUnread()
}

func (w *hashWindow) resetUnread() {
	w.unread.reset()
	w.blocks, w.unreadBytes = w.blocks[:0], 0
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
