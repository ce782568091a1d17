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

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// batchOf is about one block of entries after those of m, and forgets all but the last kept ones if kept is not zero.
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

// However long a log is used, its directory has space for what is alive, the segment in use, and the spares; opening
// it reads no more than that, and using it writes no zeros any more.
func TestSteadyCompactionBoundsTheFolder(t *testing.T) {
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
			l = holds(t, d, small, m)
		}
		m = fill(t, l, m, 1, 20)
		if err := l.Prepare(); err != nil {
			t.Fatal(err)
		}
		st := l.Stats()
		if bytes := bytesOf(t, d); bytes != st.Bytes || bytes > int64(boundSegments)*small.SegmentBytes {
			t.Fatalf("after %d batches the folder has %d bytes, and the log says %+v", i, bytes, st)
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

// Many segments go at once. A crash between any two operations leaves no hole, whatever names it keeps.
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
		f := &life{disk: d, acked: m, pending: m}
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

// A snapshot is installed, or the log is compacted, in one batch with what follows, and segments are given back. A
// crash at any operation leaves the log as it was or as it shall be, and nothing between.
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
			f := &life{disk: d, acked: fill(t, l, model{}, 20, 0)}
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

// Entries that a snapshot has replaced, in segments that are still there and in those that were used again, stay void.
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
			holds(t, d.KillClone(), small, m)
			l = holds(t, d, small, m)
			s := put(1, 3, lastOf(m, 1)+1, fmt.Sprint("new ", i))
			mustAppend(t, l, s)
			m = m.apply([]Save{s})
		}
	}
}

// A segment that is used again holds frames of its former life, whole, in every block: after the new ones they are
// nothing, and so they are where a write was torn.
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
		holds(t, d.KillClone(), small, m)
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

// Each thing by which an old frame differs from the next new one is enough by itself.
func TestD11_OldFrameThatFitsAlmost(t *testing.T) {
	for _, c := range []struct {
		name string
		edit func(f *frame)
		want string // if the log is rejected
	}{
		{"a frame of another segment", func(f *frame) { f.seq-- }, ""},
		{"an older frame", func(f *frame) { f.lsn-- }, ""},
		{"a frame behind another one", func(f *frame) { f.prevCRC++ }, "was written after it"}, // its write went astray
		{"a later frame", func(f *frame) { f.lsn++ }, "was written after it"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSample(t)
			before := s.disk.KillClone()
			next := put(1, 1, lastOf(s.last(), 1)+1, "never written")
			mustAppend(t, s.log, next)
			file, at := s.at(sampleBatches)
			after := contentsOf(t, s.disk, file)
			holds(t, s.disk, small, s.last().apply([]Save{next}))
			reseal(after[at:], c.edit)
			rewrite(t, before, file, after)
			if c.want != "" {
				if ce := refused(t, before); !strings.Contains(ce.Error(), c.want) {
					t.Errorf("error is %v", ce)
				}
				return
			}
			holds(t, before, small, s.last())
		})
	}
}

// A segment is not given back while somebody reads in it.
func TestReadersKeepTheirSegment(t *testing.T) {
	d := memfs.New()
	l := mustOpen(t, d, small)
	m := fill(t, l, model{}, 10, 0)
	reading := 0
	d.SetHook(func(op memfs.Op, name string) error {
		if op != memfs.OpReadAt || reading > 0 {
			return nil
		}
		reading++ // the first record is about to be read: meanwhile all is forgotten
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
		return nil
	})
	es, err := l.Entries(1, 1, 6, 1<<20)
	if err != nil || reading == 0 || len(es) != 6 || string(es[4].Data) != "batch 2" {
		t.Fatalf("entries %v, %v", es, err)
	}
	if err := l.Prepare(); err != nil {
		t.Fatal(err)
	}
	if st := l.Stats(); st.Recycled+st.Removed < 4 {
		t.Errorf("not given back: %+v", st)
	}
	if _, err := l.Entries(1, 1, 6, 1<<20); !errors.Is(err, ErrNotFound) {
		t.Errorf("entries that are forgotten: %v", err)
	}
	holds(t, d, small, m)
}

// What frees space on a full disk is tried first, and then the next segment is tried for again.
func TestD9_GivingBackMakesRoom(t *testing.T) {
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
	holds(t, d, small, m)
}

// A segment that is removed frees space, too: the next one is tried for at once, and not only when much more was
// appended.
func TestD9_RemovingMakesRoom(t *testing.T) {
	const more = 16 * blockBytes
	o := Options{SegmentBytes: segmentBytesSmall + more, ID: 7} // a new log's segments are smaller, and not used again
	d := memfs.New()
	l := mustOpen(t, d, o)
	large := strings.Repeat("x", segmentBytesSmall*2/3)
	mustAppend(t, l, put(1, 1, 1, large))
	mustAppend(t, l, put(1, 1, 2, large))
	d.SetCapacity(bytesOf(t, d) + more)
	if err := l.Prepare(); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("Prepare: %v", err)
	}
	mustAppend(t, l, forget(1, 1, 3, 1))
	if err := l.Prepare(); err != nil || l.Stats().Removed != 1 {
		t.Fatalf("Prepare: %v, %+v", err, l.Stats())
	}
}

// A spare that cannot be made is given up; the log goes on.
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
		t.Errorf("the folder holds %q", namesOf(t, d))
	}
	holds(t, d.CrashClone(memfs.CrashConfig{Probability: 0.5, Rand: rand.New(rand.NewPCG(1, 1))}), small, m)
}

// Of the frames in a new segment one in many brings zeros for the others, and none does in a segment that is used
// again. Where a system cannot reserve blocks the file is filled with zeros before.
func TestZeroesAhead(t *testing.T) {
	const frames = 1 + zeroesBytes/blockBytes // one with zeros, and those that it brings them for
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
			zeros = 2
		}
		if writes != 2*frames+zeros || files != 0 {
			t.Errorf("reserved %v: %d frames took %d writes, and %d to other files", reserves, 2*frames, writes, files)
		}
		holds(t, d.CrashClone(memfs.CrashConfig{}), o, m)
	}
}

// A segment that is used again may never have been filled: a restart ends the one in use. Its blocks that were
// only reserved need zeros as in a new one, or each frame there waits for the file system's journal.
func TestZeroesAheadWhereNothingWasWritten(t *testing.T) {
	o := Options{SegmentBytes: 4 * zeroesBytes, ID: 7}
	d := memfs.New()
	l := mustOpen(t, d, o)
	m := model{}
	for restarted := range 2 {
		if restarted == 1 {
			l = holds(t, d, o, m)
		}
		m = fill(t, l, m, 1, 1)
		prepare(t, l, 1)
		for l.next != nil { // into a segment of full size: a new one, and after the restart the same again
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
	if zeros := ops[memfs.OpWriteAt] - frames; zeros != 2 {
		t.Errorf("%d writes of zeros for %d frames", zeros, frames)
	}
}

// When a name could not be made durable nothing is known of the directory, whatever a later call reports. So the log
// stops, as after a failed write.
func TestD3_NameThatIsNotDurableStopsTheLog(t *testing.T) {
	for n := 1; ; n++ {
		d := memfs.New()
		l := mustOpen(t, d, small)
		m := fill(t, l, model{}, 30, 0)
		fill(t, l, m, 1, 1) // all but the last segment can go: some are kept for later, and the next one is made of one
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

// Where a system cannot reserve blocks a segment has its size all the same, and a full disk is found by Prepare,
// which may fail, and not by Append.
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
	holds(t, d, small, m)
}

// A file that could neither be made nor removed is in the way of the next try. That must not fail for it for ever,
// or each Append that needs a segment would wait for one.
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
		t.Fatalf("the folder holds %q", names)
	}
	m := fill(t, l, model{}, 1, 0)
	if err := l.Prepare(); err != nil {
		t.Fatal(err)
	}
	holds(t, d, small, m)
}

// Stats responds at any moment, also while a segment is being started. On a stuck disk that takes for ever, and is
// why people ask.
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
