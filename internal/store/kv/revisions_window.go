package kv

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/store/keyorder"
)

// each implements Revisions.Each and Revisions.EachSize.
func (h *historyScan) each(visit func(*Change) error) error {
	var blank []byte
	var c Change
	visitSurvivor := func(s *survivor) {
		c = Change{Key: string(s.key), Sub: s.Sub, Now: s.Version}
		if !h.values {
			blank = slices.Grow(blank, s.Length)
			c.Now.Value = blank[:s.Length]
		}
		h.stopped = visit(&c)
	}
	err := h.inWindows(newVersionWindow(h, visitSurvivor))
	if err == errUseSeeks {
		return h.bySeeks(visitSurvivor)
	}
	return err
}

// versionWindow is a window that visits its versions. It reads their values in batches, each in the order of the blob
// files. A file has the values of one flush, which are consecutive revisions, so most blocks are read only once.
type versionWindow struct {
	scan    *historyScan
	visit   func(*survivor)
	records records
	lastUse map[uint64]position // of each blob file, by batched values

	// The current batch.
	blocks []keyorder.Entry // refer to slots
	slots  []valueSlot
	values []byte // in revision order
}

func newVersionWindow(scan *historyScan, visit func(*survivor)) *versionWindow {
	return &versionWindow{scan: scan, visit: visit, lastUse: map[uint64]position{}}
}

// valueSlot is a value's index in its block, and its range in versionWindow.values.
type valueSlot struct{ index, start, end uint32 }

// batchedBytesMax is the length above which a value has a block to itself, so that batching would only add a copy.
const batchedBytesMax = 4 << 10

func (s *survivor) batched() bool { return s.handle.File != 0 && s.Length <= batchedBytesMax }

func (w *versionWindow) cost(s *survivor) int { return recordCost(s) }

func (w *versionWindow) add(_ DiskReader, s *survivor) error {
	w.records.add(s)
	if s.batched() && w.lastUse[s.handle.File].before(s.position()) {
		w.lastUse[s.handle.File] = s.position()
	}
	return nil
}

func (w *versionWindow) reset() {
	w.records.reset()
	clear(w.lastUse)
}

func (w *versionWindow) emit(r DiskReader) (err error) {
	entries := w.records.entries
	keyorder.Sort(entries)
	var values []byte // the rest of the batch
	for i, s := range w.records.all(entries) {
		switch {
		case s.batched():
			if len(values) == 0 {
				w.planBatch(entries[i:], r.SortBytes())
				values, err = w.values, w.readBatch(r)
			}
			s.Value, values = values[:s.Length:s.Length], values[s.Length:]
		case s.handle.File != 0:
			s.Value, err = r.Fetch(s.handle, s.Length)
		}
		if err != nil || !w.scan.running() {
			return err
		}
		w.visit(s)
	}
	return nil
}

// planBatch selects the values of the first entries. If it can, it ends the batch where no later entry needs any of its
// files: a file that two batches share is read twice.
func (w *versionWindow) planBatch(entries []keyorder.Entry, bytesMax int) {
	w.blocks, w.slots = w.blocks[:0], w.slots[:0]
	bytes, end := 0, position{}
	for _, s := range w.records.all(entries) {
		if !s.batched() {
			continue
		}
		w.blocks = appendDoubling(w.blocks, blockEntry(s.handle, len(w.slots)))
		w.slots = appendDoubling(w.slots, valueSlot{s.handle.Index, uint32(bytes), uint32(bytes + s.Length)})
		bytes += s.Length
		if last := w.lastUse[s.handle.File]; end.before(last) {
			end = last
		}
		if s.position() == end || bytes >= bytesMax {
			break
		}
	}
	if bytes > cap(w.values) {
		w.values = make([]byte, min(bytes+bytes/4, bytesMax+batchedBytesMax))
	}
	w.values = w.values[:bytes]
}

func (w *versionWindow) readBatch(r DiskReader) error {
	keyorder.Sort(w.blocks)
	for _, e := range w.blocks {
		slot := w.slots[e.Ref]
		handle := keyorder.Handle{File: e.Major, Block: e.Minor, Index: slot.index}
		value, err := r.Fetch(handle, int(slot.end-slot.start))
		if err != nil || !w.scan.running() {
			return err
		}
		copy(w.values[slot.start:], value)
	}
	return nil
}
