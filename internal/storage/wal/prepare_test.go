package wal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// batchOf returns about one block of entries that follow those of m. If kept is nonzero, it compacts all but the last
// kept entries.
func batchOf(m model, text string, kept raft.Index) []Save {
	g := m.group(1)
	s := put(1, 1, g.last()+1, text, strings.Repeat("x", 3000))
	if last := s.Entries[1].Index; kept > 0 && last > kept {
		if first := min(last-kept+1, g.last()+1); first > g.first() {
			s.First, s.BaseTerm = first, 1
		}
	}
	return []Save{s}
}

// fill appends n batches.
func fill(t *testing.T, l *Log, m model, n int, kept raft.Index) model {
	t.Helper()
	for i := range n {
		batch := batchOf(m, fmt.Sprintf("batch %d", i), kept)
		mustAppend(t, l, batch...)
		m = m.apply(batch)
	}
	return m
}

func namesOf(t testing.TB, d *memfs.FS) []string {
	t.Helper()
	names, err := d.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func bytesOf(t testing.TB, d *memfs.FS) (bytes int64) {
	for _, name := range namesOf(t, d) {
		bytes += int64(len(contentsOf(t, d, path.Join(dir, name))))
	}
	return bytes
}

// However long a log is used, its directory holds only the live data, the current segment and the spares. Open reads no
// more than that, and appends eventually need no zero-filling.
func TestSteadyCompactionBoundsTheDir(t *testing.T) {
	d := memfs.New()
	l := mustOpen(t, d, small)
	m := model{}
	boundSegments := 2 + 1 + small.SparesMax // 20 entries are at most 10 frames
	creates := 0
	for i := range 600 {
		if i == 100 {
			d.SetHook(func(op memfs.Op, _ string) error {
				if op == memfs.OpCreate {
					creates++
				}
				return nil
			})
		}
		if i == 300 {
			d.SetHook(nil)
			l = mustRecover(t, d, small, m)
		}
		m = fill(t, l, m, 1, 20)
		if err := l.Prepare(); err != nil {
			t.Fatal(err)
		}
		st := l.Stats()
		if bytes := bytesOf(t, d); bytes != st.Bytes || bytes > int64(boundSegments)*small.SegmentBytes {
			t.Fatalf("after %d batches the directory has %d bytes, but Stats reports %+v", i, bytes, st)
		}
	}
	if st := l.Stats(); creates > 0 || st.Recycled < 30 {
		t.Errorf("%d files were created, %+v", creates, st)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	reads := 0
	d.SetHook(func(op memfs.Op, _ string) error {
		if op == memfs.OpReadAt {
			reads++
		}
		return nil
	})
	l = mustOpen(t, d, small)
	if reads > 2*boundSegments {
		t.Errorf("opening a log of %d segments took %d reads", boundSegments, reads)
	}
	if err := m.diff(l); err != nil {
		t.Fatal(err)
	}
}

// Many segments are reclaimed at once. A crash between any two operations leaves no gap, whichever names survive.
func TestD5_CrashWhileSegmentsAreGivenBack(t *testing.T) {
	for n := 1; ; n++ {
		d := memfs.New()
		l := mustOpen(t, d, small)
		m := fill(t, l, model{}, 50, 0)
		before := len(l.segments)
		m = fill(t, l, m, 1, 3)
		hook := &memfs.Fault{N: n, Err: memfs.ErrCrashed, Final: true}
		d.SetHook(hook.Hook)
		err := l.Prepare()
		if hook.Fired() == (err == nil) {
			t.Fatalf("operation %d: %v", n, err)
		}
		d.SetHook(nil)
		f := &workload{disk: d, acked: m, pending: m}
		for what, c := range f.clones(8) {
			what = fmt.Sprintf("crash at operation %d, %s", n, what)
			l, then := f.recover(t, c, what)
			if err := l.Prepare(); err != nil {
				t.Fatalf("%s: %v", what, err)
			}
			if len(l.segments) != 2 || l.Stats().Segments > 2+small.SparesMax {
				t.Fatalf("%s: %d segments of %d are left: %+v", what, len(l.segments), before, l.Stats())
			}
			then.recover(t, c.CrashClone(memfs.CrashConfig{}), what+", recovered")
		}
		if !hook.Fired() {
			break
		}
	}
}

// One batch installs a snapshot or compacts the log, along with new entries, and segments are reclaimed. A crash at any
// operation leaves either the old state or the new one.
func TestN5_CrashWhileASnapshotIsInstalled(t *testing.T) {
	for _, save := range []Save{
		install(1, 2, 200, 2, "behind", "the snapshot"),
		install(1, 2, 30, 1, "instead of", "what was there"),
		func() Save {
			s := put(1, 2, 39, "superseded")
			s.First, s.BaseTerm = 39, 1
			return s
		}(),
	} {
		for n := 1; ; n++ {
			d := memfs.New()
			l := mustOpen(t, d, small)
			f := &workload{disk: d, acked: fill(t, l, model{}, 20, 0)}
			f.pending = f.acked.apply([]Save{save})
			hook := &memfs.Fault{N: n, Err: memfs.ErrCrashed, Final: true}
			d.SetHook(hook.Hook)
			if err := l.Append([]Save{save}); err == nil {
				f.acked = f.pending
				err = errors.Join(l.Prepare(), l.Prepare())
				if hook.Fired() == (err == nil) {
					t.Fatalf("operation %d: %v", n, err)
				}
			}
			d.SetHook(nil)
			for what, c := range f.clones(4) {
				what = fmt.Sprintf("crash at operation %d, %s", n, what)
				_, then := f.recover(t, c, what)
				then.recover(t, c.CrashClone(memfs.CrashConfig{}), what+", recovered")
			}
			if !hook.Fired() {
				break
			}
		}
	}
}

// Entries that a snapshot has replaced never reappear, from remaining segments or from recycled ones.
func TestN2_OldEntriesStayVoid(t *testing.T) {
	for _, prepare := range []bool{false, true} {
		d := memfs.New()
		l := mustOpen(t, d, small)
		m := fill(t, l, model{}, 30, 0)
		snapshot := install(1, 3, 11, 3)
		mustAppend(t, l, snapshot)
		m = m.apply([]Save{snapshot})
		for i := range 40 {
			if prepare {
				if err := l.Prepare(); err != nil {
					t.Fatal(err)
				}
			}
			mustRecover(t, d.KillClone(), small, m)
			l = mustRecover(t, d, small, m)
			s := put(1, 3, lastOf(m, 1)+1, fmt.Sprint("new ", i))
			mustAppend(t, l, s)
			m = m.apply([]Save{s})
		}
	}
}

// A recycled segment holds intact stale frames in every block. They are ignored after the new frames, and also where a
// write was torn.
func TestD11_RecycledSegments(t *testing.T) {
	d := memfs.New()
	l := mustOpen(t, d, small)
	m := fill(t, l, model{}, 30, 5)
	for l.Stats().Recycled < 6 {
		if err := l.Prepare(); err != nil {
			t.Fatal(err)
		}
		m = fill(t, l, m, 1, 5)
	}
	for i := range 12 { // frames in the recycled segment, from the first on
		m = fill(t, l, m, 1, 5)
		old := 0
		b := contentsOf(t, d, segmentPath(int(l.tail.seq)))
		for at := l.offset; at < l.tail.size; at += blockBytes {
			if fr, payload, _ := parseFrame(b[at:], 0, 0); payload != nil && fr.seq != l.tail.seq {
				if _, _, ok := parseFrame(b[at:], fr.seq, l.seed); ok {
					old++
				}
			}
		}
		if old == 0 && l.offset < l.tail.size {
			t.Fatalf("segment %d has no old frames behind offset %d", l.tail.seq, l.offset)
		}
		mustRecover(t, d.KillClone(), small, m)
		if at := l.offset; at < l.tail.size && i%4 == 1 {
			disk, cut := d.KillClone(), m
			m = fill(t, l, m, 1, 5)
			tearEvery(t, disk, segmentPath(int(l.tail.seq)), at, contentsOf(t, d, segmentPath(int(l.tail.seq))), cut, m)
		}
		if err := l.Prepare(); err != nil {
			t.Fatal(err)
		}
	}
}

// Each difference between a stale frame and the expected next one is enough on its own to exclude it.
func TestD11_OldFrameThatFitsAlmost(t *testing.T) {
	for _, c := range []struct {
		name string
		edit func(f *frame)
		want string // if the log is rejected
	}{
		{"a frame of another segment", func(f *frame) { f.seq-- }, ""},
		{"an older frame", func(f *frame) { f.lsn-- }, ""},
		{"a different previous frame", func(f *frame) { f.prevCRC++ }, "was written after it"}, // a misdirected write
		{"a later frame", func(f *frame) { f.lsn++ }, "was written after it"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSample(t)
			before := s.disk.KillClone()
			next := put(1, 1, lastOf(s.last(), 1)+1, "never written")
			mustAppend(t, s.log, next)
			file, at := s.at(sampleBatches)
			after := contentsOf(t, s.disk, file)
			mustRecover(t, s.disk, small, s.last().apply([]Save{next}))
			reseal(after[at:], c.edit)
			rewrite(t, before, file, after)
			if c.want != "" {
				if ce := mustReject(t, before); !strings.Contains(ce.Error(), c.want) {
					t.Errorf("error is %v", ce)
				}
				return
			}
			mustRecover(t, before, small, s.last())
		})
	}
}

// A segment is not reclaimed while it is being read.
func TestReadersKeepTheirSegment(t *testing.T) {
	d := memfs.New()
	l := mustOpen(t, d, small)
	m := fill(t, l, model{}, 10, 0)
	reading := 0
	d.SetHook(func(op memfs.Op, name string) error {
		if op != memfs.OpReadAt || reading > 0 {
			return nil
		}
		reading++ // compact everything just before the first record is read
		m = fill(t, l, m, 10, 1)
		for range 3 {
			if err := l.Prepare(); err != nil {
				t.Error(err)
			}
			m = fill(t, l, m, 10, 1)
		}
		if st := l.Stats(); st.Recycled+st.Removed != 0 {
			t.Errorf("given back under a reader: %+v", st)
		}
		if l.Reclaimable() {
			t.Error("reclaimable during the read")
		}
		return nil
	})
	es, err := l.Entries(1, 1, 6, 1<<20)
	if err != nil || reading == 0 || len(es) != 6 || string(es[4].Data) != "batch 2" {
		t.Fatalf("entries %v, %v", es, err)
	}
	if !l.Reclaimable() {
		t.Error("not reclaimable after the read")
	}
	if err := l.Prepare(); err != nil {
		t.Fatal(err)
	}
	if st := l.Stats(); st.Recycled+st.Removed < 4 || l.Reclaimable() {
		t.Errorf("not given back: %+v", st)
	}
	if _, err := l.Entries(1, 1, 6, 1<<20); !errors.Is(err, ErrNotFound) {
		t.Errorf("entries that are forgotten: %v", err)
	}
	mustRecover(t, d, small, m)
}

// On a full disk, Prepare first reclaims space, and then retries the next segment.
func TestD9_ReclaimingFreesSpace(t *testing.T) {
	d := memfs.New()
	l := mustOpen(t, d, small)
	m := fill(t, l, model{}, 20, 0)
	d.SetCapacity(bytesOf(t, d))
	for range 2 {
		if err := l.Prepare(); !errors.Is(err, syscall.ENOSPC) || errors.Is(err, ErrFailed) {
			t.Fatalf("Prepare: %v", err)
		}
	}
	m = fill(t, l, m, 1, 1)
	if err := l.Prepare(); err != nil {
		t.Fatal(err)
	}
	m = fill(t, l, m, 8, 1)
	mustRecover(t, d, small, m)
}

// Removing a segment frees space too, so the next segment is retried at once, not only after many more appends.
func TestD9_RemovingFreesSpace(t *testing.T) {
	const more = 16 * blockBytes
	o := Options{SegmentBytes: segmentBytesSmall + more, ID: 7} // new segments are smaller, so not recycled
	d := memfs.New()
	l := mustOpen(t, d, o)
	large := strings.Repeat("x", segmentBytesSmall*2/3)
	mustAppend(t, l, put(1, 1, 1, large))
	mustAppend(t, l, put(1, 1, 2, large))
	d.SetCapacity(bytesOf(t, d) + more)
	if err := l.Prepare(); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("Prepare: %v", err)
	}
	mustAppend(t, l, compactTo(1, 1, 3, 1))
	if err := l.Prepare(); err != nil || l.Stats().Removed != 1 {
		t.Fatalf("Prepare: %v, %+v", err, l.Stats())
	}
}

// If recycling fails, the spare is dropped and the log continues.
func TestSpareThatCannotBeMade(t *testing.T) {
	d := memfs.New()
	l := mustOpen(t, d, small)
	m := fill(t, l, model{}, 20, 0)
	m = fill(t, l, m, 1, 1)
	d.SetHook((&memfs.Fault{N: 1, Err: syscall.EIO, Match: func(op memfs.Op, _ string) bool {
		return op == memfs.OpWriteAt
	}}).Hook)
	if err := l.Prepare(); !errors.Is(err, syscall.EIO) || errors.Is(err, ErrFailed) {
		t.Fatalf("Prepare: %v", err)
	}
	if err := l.Prepare(); err != nil {
		t.Fatal(err)
	}
	m = fill(t, l, m, 20, 1)
	old := func(name string) bool { return strings.HasPrefix(name, segmentName(1)) }
	if slices.ContainsFunc(namesOf(t, d), old) {
		t.Errorf("the directory contains %q", namesOf(t, d))
	}
	mustRecover(t, d.CrashClone(memfs.CrashConfig{Probability: 0.5, Rand: rand.New(rand.NewPCG(1, 1))}), small, m)
}

// In a new segment, an occasional frame zero-fills ahead for the others; in a recycled segment none does. Without
// preallocation, the whole file is zero-filled in advance.
func TestZeroesAhead(t *testing.T) {
	const frames = 1 + zeroesBytes/blockBytes // one frame that zero-fills, plus those that it covers
	for _, reserves := range []bool{true, false} {
		o := Options{SegmentBytes: 4 * zeroesBytes, ID: 7}
		d := memfs.New()
		var files, zeros, writes int
		d.SetHook(func(op memfs.Op, name string) error {
			switch {
			case op == memfs.OpAllocate && !reserves:
				return errors.ErrUnsupported
			case op == memfs.OpWriteAt && strings.HasSuffix(name, tempSuffix):
				files++
			case op == memfs.OpWriteAt:
				writes++
			}
			return nil
		})
		l := mustOpen(t, d, o)
		m := fill(t, l, model{}, 1, 0)
		if err := l.Prepare(); err != nil {
			t.Fatal(err)
		}
		for l.next != nil { // into the segment that was prepared
			m = fill(t, l, m, 1, 0)
		}
		files, writes = 0, 0
		m = fill(t, l, m, 2*frames, 0)
		if reserves {
			zeros = 2 * zeroesBytes / zeroesPieceBytes
		}
		if writes != 2*frames+zeros || files != 0 {
			t.Errorf("reserved %v: %d frames took %d writes, and %d to other files", reserves, 2*frames, writes, files)
		}
		mustRecover(t, d.CrashClone(memfs.CrashConfig{}), o, m)
	}
}

// Frames of 40 KiB are written once. Zeros ahead of them would double the bytes that a new log writes.
func TestNoZeroesAheadOfLargeFrames(t *testing.T) {
	const frames, framesToAdapt = 50, 20
	d := memfs.New()
	l := mustOpen(t, d, Options{ID: 7})
	text, last := strings.Repeat("x", 40<<10), raft.Index(0)
	appendFrame := func() {
		last++
		mustAppend(t, l, put(1, 1, last, text))
	}
	for range framesToAdapt {
		appendFrame()
	}
	prepare(t, l, 1)
	for l.next != nil {
		appendFrame()
	}
	ops := countOps(d)
	for range frames {
		appendFrame()
	}
	if writes := ops[memfs.OpWriteAt]; writes != frames {
		t.Errorf("%d frames took %d writes", frames, writes)
	}
}

// On a slow disk, no frame waits for many zeros, and a rotation waits for none.
func TestZeroesAheadOnASlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, d := Options{SegmentBytes: 4 * zeroesBytes, ID: 7, Took: func(_, _ time.Duration) {}}, memfs.New()
		d.SetHook(func(memfs.Op, string) error { time.Sleep(slowSync); return nil })
		l := mustOpen(t, d, o)
		m := fill(t, l, model{}, 1, 0)
		prepare(t, l, 1)
		for l.next != nil {
			m = fill(t, l, m, 1, 0)
		}
		if l.tail.zeroed != zeroesBytesSlow {
			t.Errorf("after the rotation, %d bytes are zero-filled", l.tail.zeroed)
		}
		m = fill(t, l, m, zeroesBytesSlow/blockBytes, 0)
		if ahead := l.tail.zeroed - l.offset; ahead <= 0 || ahead > zeroesBytesSlow {
			t.Errorf("%d bytes are zero-filled ahead", ahead)
		}
		mustRecover(t, d.CrashClone(memfs.CrashConfig{}), o, m)
	})
}

// A recycled segment may never have been filled, because a restart ends the current one. Its blocks that were only
// preallocated need zero-filling as in a new segment, or each frame there waits for the file system's journal.
func TestZeroesAheadWhereNothingWasWritten(t *testing.T) {
	o := Options{SegmentBytes: 4 * zeroesBytes, ID: 7}
	d := memfs.New()
	l := mustOpen(t, d, o)
	m := model{}
	for restarted := range 2 {
		if restarted == 1 {
			l = mustRecover(t, d, o, m)
		}
		m = fill(t, l, m, 1, 1)
		prepare(t, l, 1)
		for l.next != nil { // into a full-size segment: a new one, and after the restart the same one recycled
			m = fill(t, l, m, 1, 1)
		}
		m = fill(t, l, m, 2, 1)
	}
	if l.Stats().Recycled != 1 {
		t.Fatalf("no segment was used again: %+v", l.Stats())
	}
	const frames = 2 * zeroesBytes / blockBytes
	ops := countOps(d)
	fill(t, l, m, frames, 1)
	if zeros := ops[memfs.OpWriteAt] - frames; zeros != 2*zeroesBytes/zeroesPieceBytes {
		t.Errorf("%d writes of zeros for %d frames", zeros, frames)
	}
}

// After a failed directory sync, the directory's state is unknown, whatever a later call reports. So the log stops, as
// after a failed write.
func TestD3_NameThatIsNotDurableStopsTheLog(t *testing.T) {
	for n := 1; ; n++ {
		d := memfs.New()
		l := mustOpen(t, d, small)
		m := fill(t, l, model{}, 30, 0)
		fill(t, l, m, 1, 1) // all but the last segment are dead: some become spares, and one of those the next segment
		fault := &memfs.Fault{
			N: n, Err: syscall.EIO, Match: func(op memfs.Op, _ string) bool { return op == memfs.OpSyncDir },
		}
		d.SetHook(fault.Hook)
		err := l.Prepare()
		if !fault.Fired() {
			if n < 5 || err != nil {
				t.Errorf("%d names were changed: %v", n-1, err)
			}
			return
		}
		if again := l.Append([]Save{put(2, 1, 1, "a")}); !errors.Is(err, ErrFailed) || !errors.Is(again, ErrFailed) {
			t.Errorf("change of a name %d: Prepare: %v, Append: %v", n, err, again)
		}
	}
}

// Without preallocation a segment still has its full size, so a full disk is detected by Prepare, which may fail, and
// not by Append.
func TestD9_FullDiskThatCannotReserve(t *testing.T) {
	d := memfs.New()
	d.SetHook(func(op memfs.Op, _ string) error {
		if op == memfs.OpAllocate {
			return errors.ErrUnsupported
		}
		return nil
	})
	l := mustOpen(t, d, small)
	m := fill(t, l, model{}, 1, 0)
	d.SetCapacity(bytesOf(t, d) + small.SegmentBytes/2)
	if err := l.Prepare(); !errors.Is(err, syscall.ENOSPC) || errors.Is(err, ErrFailed) {
		t.Fatalf("Prepare: %v", err)
	}
	d.SetCapacity(0)
	m = fill(t, l, m, 1, 0)
	if err := l.Prepare(); err != nil {
		t.Fatal(err)
	}
	if bytes := bytesOf(t, d); bytes != 2*small.SegmentBytes {
		t.Errorf("two segments of %d bytes have %d", small.SegmentBytes, bytes)
	}
	m = fill(t, l, m, 10, 0)
	mustRecover(t, d, small, m)
}

// Where a flush takes long, one for each MiB of zeros would cost as much as all flushes of the frames.
func TestFlushesOfASegmentWithoutPreallocation(t *testing.T) {
	for size, want := range map[int64]int{segmentBytesSmall: 1, segmentBytesLight: 1, segmentBytesDefault: 4} {
		d, syncs := memfs.New(), 0
		d.SetHook(func(op memfs.Op, _ string) error {
			switch op {
			case memfs.OpAllocate:
				return errors.ErrUnsupported
			case memfs.OpSync:
				syncs++
			}
			return nil
		})
		_, zeroed, err := logDir{fs: d, dir: "."}.createBlank("blank", size, 0)
		if err != nil || zeroed != size || syncs != want {
			t.Errorf("%d bytes: %d are zeroed with %d flushes, want %d; %v", size, zeroed, syncs, want, err)
		}
	}
}

// A file whose creation and removal both failed must not block later attempts forever, or each Append that needs a
// segment would have to wait for one.
func TestHalfMadeSegmentGivesWay(t *testing.T) {
	d := memfs.New()
	l := mustOpen(t, d, small)
	d.SetHook(func(op memfs.Op, _ string) error {
		if op == memfs.OpAllocate || op == memfs.OpRemove {
			return syscall.EIO
		}
		return nil
	})
	if err := l.Prepare(); !errors.Is(err, syscall.EIO) || errors.Is(err, ErrFailed) {
		t.Fatalf("Prepare: %v", err)
	}
	d.SetHook(nil)
	if names := namesOf(t, d); len(names) != 2 {
		t.Fatalf("the directory contains %q", names)
	}
	m := fill(t, l, model{}, 1, 0)
	if err := l.Prepare(); err != nil {
		t.Fatal(err)
	}
	mustRecover(t, d, small, m)
}

// Stats never blocks, even during a rotation. On a stuck disk a rotation takes forever, which is just when operators
// need the statistics.
func TestStatsWhileTheDiskWorks(t *testing.T) {
	d := memfs.New()
	l := mustOpen(t, d, small)
	asked := 0
	d.SetHook(func(memfs.Op, string) error {
		if l.Stats().Segments == 0 {
			t.Error("no segments")
		}
		asked++
		return nil
	})
	fill(t, l, model{}, 30, 0)
	if names := namesOf(t, d); asked == 0 || len(names) < 2 {
		t.Errorf("asked %d times, while %d segments were started", asked, len(names))
	}
}
