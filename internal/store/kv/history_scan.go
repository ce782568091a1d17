package kv

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"sync"

	"github.com/balsa-raft/balsa/internal/store/keyorder"
)

// Snapshots and hashes need versions in revision order, and the disk has them in key order. A seek costs as much as
// a hundred steps, and an external sort needs disk space. So the history is split into windows: ranges of positions
// whose versions fit a sort buffer. Each window takes one pass over the keys. Values in blob files take no space in a
// window, and are not read by the passes for other windows, so most stores need few passes.

const (
	// windowsMax is the number of passes above which versions are read with a seek each instead.
	windowsMax = 128
	// samplesPerWindow makes the size of a window deviate by about 3%.
	samplesPerWindow = 1024
)

// errUseSeeks reports that a history needs more than windowsMax windows. No window has been emitted.
var errUseSeeks = errors.New("kv: the history is too large to be read in key order")

// survivor is a version that survives the last compaction.
type survivor struct {
	*Stored
	key    []byte
	handle keyorder.Handle // zero if Stored has the value, or if the scan reads no values
	newest bool            // the key has no later version up to the scan's revision
}

func (s *survivor) position() position { return position{s.ModRevision, s.Sub} }

// window receives versions in key order, and processes them in revision order. Its errors are those of the reader.
type window interface {
	// cost returns about how many bytes add would retain.
	cost(s *survivor) int
	add(r DiskReader, s *survivor) error
	emit(r DiskReader) error
	reset()
}

// historyScan reads all versions up to a revision that survive the last compaction.
type historyScan struct {
	ctx      context.Context
	view     *view
	revision int64
	values   bool
	// stopped is why the scan has ended early. Unlike an error of the reader, it does not stop the store.
	stopped error
	// fetching counts the goroutines that use a ValueFetcher of the open reader.
	fetching sync.WaitGroup
}

// running reports whether the scan should continue. It can take minutes, which Close must not wait for.
func (h *historyScan) running() bool {
	if h.stopped != nil {
		return false
	}
	if h.view.backend.closing.Load() {
		h.stopped = errClosed
	} else {
		h.stopped = h.ctx.Err()
	}
	return h.stopped == nil
}

func (h *historyScan) err() error { return cmp.Or(h.view.err, h.stopped) }

// inWindows fills and emits w for each window, oldest first.
func (h *historyScan) inWindows(w window) error {
	var bounds []position
	h.read(func(r DiskReader) (err error) {
		bounds, err = h.firstPass(r, w)
		return err
	})
	if h.stopped == errUseSeeks {
		h.stopped = nil
		return errUseSeeks
	}
	for i := 1; i < len(bounds) && h.err() == nil; i++ {
		w.reset()
		h.read(func(r DiskReader) error {
			err := h.pass(r, bounds[i-1], bounds[i], func(s *survivor) error { return w.add(r, s) })
			if err != nil || h.stopped != nil {
				return err
			}
			return w.emit(r)
		})
	}
	return h.err()
}

// read opens a reader for one window, so that replaced files are not pinned for the whole scan.
func (h *historyScan) read(read func(DiskReader) error) {
	h.view.backend.read(h.view, h.revision, func(r DiskReader) error {
		defer h.fetching.Wait() // or the files could be deleted while they are read
		return read(r)
	})
}

var endOfHistory = position{mod: math.MaxInt64}

// firstPass emits the history if it fits one window. Otherwise it returns the bounds of the windows.
func (h *historyScan) firstPass(r DiskReader, w window) (bounds []position, err error) {
	sample, free := newPositionSample(r.SortBytes()), int64(r.SortBytes())
	err = h.pass(r, position{}, endOfHistory, func(s *survivor) error {
		cost := w.cost(s)
		sample.add(s.position(), cost)
		if sample.windows() > windowsMax {
			h.stopped = errUseSeeks
		}
		free -= int64(cost)
		if free < 0 {
			return nil
		}
		return w.add(r, s)
	})
	switch {
	case err != nil || h.stopped != nil:
		return nil, err
	case free < 0:
		return sample.bounds(), nil
	}
	return nil, w.emit(r)
}

// pass visits the survivors at the positions [from, end), in key order.
func (h *historyScan) pass(r DiskReader, from, end position, visit func(*survivor) error) (err error) {
	var s survivor
	var changed []byte // the last key that had a version after the compaction
	compacted := h.view.compacted
	walkErr := r.Walk(compacted, func(key []byte, v *Stored) bool {
		if v.ModRevision > h.revision || v.ModRevision < compacted && v.Version.Version == 0 {
			return h.running()
		}
		s = survivor{Stored: v, key: key, newest: !bytes.Equal(key, changed)}
		if s.newest && v.ModRevision > compacted {
			changed = append(changed[:0], key...)
		}
		if s.position().before(from) || !s.position().before(end) {
			return h.running()
		}
		if h.values {
			s.handle, err = r.Locate()
		}
		if err == nil {
			err = visit(&s)
		}
		return err == nil && h.running()
	})
	return cmp.Or(err, walkErr)
}

// positionSample is a weighted random sample of positions, whose quantiles are the bounds of the windows. Equal ranges
// of revisions would not do: one revision can have millions of versions, and millions of revisions can have none.
type positionSample struct {
	positions []keyorder.Entry
	perWindow int
	stride    int        // the mean number of bytes between two samples
	skip      int        // bytes until the next
	random    *rand.Rand // a fixed stride could miss every second key
}

func newPositionSample(windowBytes int) *positionSample {
	n := min(samplesPerWindow, windowBytes)
	return &positionSample{perWindow: n, stride: windowBytes / n, random: rand.New(rand.NewPCG(1, 1))}
}

func (s *positionSample) add(at position, bytes int) {
	for s.skip -= bytes; s.skip < 0; s.skip += 1 + s.random.IntN(2*s.stride-1) {
		s.positions = append(s.positions, at.entry(0))
	}
}

func (s *positionSample) windows() int { return 1 + len(s.positions)/s.perWindow }

// bounds returns the start of each window, and the end of the last.
func (s *positionSample) bounds() []position {
	keyorder.Sort(s.positions)
	bounds := []position{{}}
	for i := 1; i < s.windows(); i++ {
		bounds = append(bounds, positionOfEntry(s.positions[i*len(s.positions)/s.windows()]))
	}
	return append(bounds, endOfHistory)
}

func (m position) entry(ref uint32) keyorder.Entry {
	return keyorder.Entry{Major: uint64(m.mod), Minor: uint32(m.sub), Ref: ref}
}

func positionOfEntry(e keyorder.Entry) position { return position{int64(e.Major), int32(e.Minor)} }
