package wal

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// sample is a log of ten batches, each in a frame of one block, over two segments.
type sample struct {
	disk   *memfs.FS
	log    *Log
	models []model // indexed by the number of batches
}

const (
	sampleBatches = 10
	sampleFrames  = 7 // in the first segment; the second one starts with a checkpoint
)

func newSample(t testing.TB) *sample {
	s := &sample{disk: memfs.New(), models: []model{{}}}
	s.log = mustOpen(t, s.disk, small)
	for i := range sampleBatches {
		s.append(t, i)
		if i == 0 {
			if err := s.log.Prepare(); err != nil {
				t.Fatal(err)
			}
		}
	}
	return s
}

func (s *sample) append(t testing.TB, i int) {
	t.Helper()
	if err := s.tryAppend(i); err != nil {
		t.Fatal(err)
	}
}

func (s *sample) tryAppend(i int) error {
	m := s.last()
	batch := []Save{
		put(1, 1, 1+lastOf(m, 1), fmt.Sprintf("batch %d of one", i)),
		put(2, 3, 1+lastOf(m, 2), fmt.Sprintf("batch %d", i), "of two"),
	}
	err := s.log.Append(batch)
	if err == nil {
		s.models = append(s.models, m.apply(batch))
	}
	return err
}

// crashDuringRotation fills the second segment, and loses power when the third has a durable header but no frame yet.
func (s *sample) crashDuringRotation() error {
	if err := s.log.Prepare(); err != nil {
		return err
	}
	for i := sampleBatches; s.log.offset < s.log.tail.size; i++ {
		if err := s.tryAppend(i); err != nil {
			return err
		}
	}
	s.disk.SetHook((&memfs.Fault{N: 3, Err: memfs.ErrCrashed, Final: true}).Hook) // after the header's write and sync
	if err := s.tryAppend(0); !errors.Is(err, memfs.ErrCrashed) {
		return fmt.Errorf("the first frame of a segment was written: %v", err)
	}
	s.disk = s.disk.CrashClone(memfs.CrashConfig{})
	return nil
}

func (s *sample) last() model { return s.models[len(s.models)-1] }

func segmentPath(seq int) string { return path.Join(dir, segmentName(uint64(seq))) }

// at returns the location of batch i, counted from 0.
func (s *sample) at(i int) (file string, offset int64) {
	second := i / sampleFrames
	return segmentPath(1 + second), int64(1+i%sampleFrames+second) * blockBytes
}

// contentsOf reads a file.
func contentsOf(t testing.TB, d *memfs.FS, name string) []byte {
	t.Helper()
	f, err := d.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	size, err := f.Size()
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, size)
	if _, err := f.ReadAt(b, 0); err != nil && size > 0 {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return b
}

// rewrite durably replaces a file's contents.
func rewrite(t testing.TB, d *memfs.FS, name string, b []byte) {
	t.Helper()
	f, err := d.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt(b, 0)
	if err = errors.Join(err, f.Truncate(int64(len(b))), f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
}

// mustReject opens a corrupt log. Open must fail without changing anything, and then fail again in the same way.
func mustReject(t testing.TB, d *memfs.FS) *CorruptError {
	t.Helper()
	d.SetHook(func(op memfs.Op, name string) error {
		switch op {
		case memfs.OpMkdirAll, memfs.OpList, memfs.OpOpen, memfs.OpReadAt:
			return nil
		}
		t.Errorf("%v %s while a corrupt log is opened", op, name)
		return nil
	})
	defer d.SetHook(nil)
	var ce *CorruptError
	for range 2 {
		l, err := Open(d, dir, small)
		if err == nil {
			t.Fatalf("opened a corrupt log: %+v", l.Groups())
		}
		if !errors.Is(err, ErrCorrupt) || !errors.As(err, &ce) {
			t.Fatalf("error is %v", err)
		}
	}
	return ce
}

// The catalogue's own scenario: one flipped bit in the third of ten batches.
func TestD2_BitRotInTheMiddleIsRejected(t *testing.T) {
	s := newSample(t)
	file, offset := s.at(2)
	if err := s.disk.Flip(file, offset+frameHeaderBytes+20, 0x10); err != nil {
		t.Fatal(err)
	}
	ce := mustReject(t, s.disk)
	if ce.File != file || ce.Offset != offset {
		t.Errorf("corruption is reported in %s at %d, want %s at %d", ce.File, ce.Offset, file, offset)
	}
	if want := []Range{{1, 3, 3}, {2, 5, 6}}; !slices.Equal(ce.Lost, want) {
		t.Errorf("lost is %v, want %v", ce.Lost, want)
	}
	wants := []string{file, "offset 12288", "frame 3", "group 1 entries 3..3", "group 2 entries 5..6"}
	for _, want := range wants {
		if !strings.Contains(ce.Error(), want) {
			t.Errorf("%q is not in the error: %v", want, ce)
		}
	}
}

// blockID identifies a block of a segment.
type blockID struct{ segment, block int }

// Corrupts each byte of each block, for each state of the log. The log is rejected, with two exceptions. It is
// truncated if nothing on disk confirms that the bytes were durable, which holds for the last frame until the next
// frame, Vouch, Close or Open. And corruption of unused bytes is harmless.
func TestD2_AnyByte(t *testing.T) {
	long.Sweep(t)
	const harmless, cut = "harmless", "cut"
	for _, v := range []struct {
		name       string
		then       func(s *sample) error
		exceptions map[blockID]string // blocks whose corruption is not rejected
	}{
		{"killed", func(*sample) error { return nil }, map[blockID]string{{2, 4}: cut}},
		{"confirmed", func(s *sample) error { return s.log.Vouch() }, map[blockID]string{{2, 5}: harmless}},
		{"closed", func(s *sample) error { return s.log.Close() }, map[blockID]string{{2, 5}: harmless}},
		{"reopened", (*sample).reopen, map[blockID]string{{2, 4}: harmless}}, // it is repeated in segment 3
		{"closed and reopened", func(s *sample) error {
			return errors.Join(s.log.Close(), s.reopen())
		}, map[blockID]string{{2, 5}: harmless}},
		{"prepared", func(s *sample) error { return s.log.Prepare() }, map[blockID]string{{2, 4}: cut}},
		// The third segment's header confirms the second one's last frame, but nothing confirms that header.
		{"killed during a rotation", (*sample).crashDuringRotation, map[blockID]string{{3, 0}: harmless}},
	} {
		t.Run(v.name, func(t *testing.T) {
			s := newSample(t)
			if err := v.then(s); err != nil {
				t.Fatal(err)
			}
			names, err := s.disk.List(dir)
			if err != nil {
				t.Fatal(err)
			}
			for i, name := range names {
				b := contentsOf(t, s.disk, path.Join(dir, name))
				for offset := range b {
					at := blockID{i + 1, offset / blockBytes}
					want, isException := v.exceptions[at]
					end := usedBytes(b[at.block*blockBytes:])
					if padding := offset%blockBytes - end; padding >= 0 {
						if padding%509 != 0 {
							continue // a sample is enough
						}
						want = harmless
					} else if !isException {
						want = "rejected"
					}
					d := s.disk.KillClone()
					if err := d.Flip(path.Join(dir, name), int64(offset), 1<<(offset%8)); err != nil {
						t.Fatal(err)
					}
					l, err := Open(d, dir, small)
					got := fmt.Sprint(err)
					switch {
					case errors.Is(err, ErrCorrupt):
						got = "rejected"
					case err == nil && s.last().diff(l) == nil:
						got = harmless
					case err == nil && s.models[sampleBatches-1].diff(l) == nil:
						got = cut
					}
					if got != want {
						t.Errorf("a flip in %s at %d is %s, want %s", name, offset, got, want)
					}
				}
			}
		})
	}
}

// usedBytes returns how many bytes of a block recovery reads.
func usedBytes(b []byte) int {
	if _, err := parseHeader(b); err == nil {
		return headerBytes
	}
	if f, payload, _ := parseFrame(b, 0, 0); payload != nil {
		return frameHeaderBytes + f.payload
	}
	return 0
}

func (s *sample) reopen() (err error) {
	s.log, err = Open(s.disk, dir, small)
	return err
}

// All other kinds of corruption of durable bytes.
func TestD2_CorruptionIsRejected(t *testing.T) {
	block := func(b []byte, n int) []byte { return b[n*blockBytes : (n+1)*blockBytes] }
	edit := func(seg int, f func(b []byte)) func(*testing.T, *sample) {
		return func(t *testing.T, s *sample) {
			b := contentsOf(t, s.disk, segmentPath(seg))
			f(b)
			rewrite(t, s.disk, segmentPath(seg), b)
		}
	}
	resize := func(seg int, size int64) func(*testing.T, *sample) {
		return func(t *testing.T, s *sample) {
			b := contentsOf(t, s.disk, segmentPath(seg))
			rewrite(t, s.disk, segmentPath(seg), append(b, make([]byte, 4*blockBytes)...)[:size])
		}
	}
	for _, c := range []struct {
		name string
		do   func(t *testing.T, s *sample)
		want string
	}{
		{"a frame of zeros", edit(2, func(b []byte) { clear(block(b, 2)) }), "no valid frame 9, though frame 10"},
		{"a sector of zeros", edit(1, func(b []byte) { clear(block(b, 2)[:512]) }),
			"no valid frame 2, though wal-0000000000000002 continues frame 7"},
		{"zeros at the end of a full segment", edit(1, func(b []byte) { clear(block(b, 7)) }), "no valid frame 7"},
		{"D12 lost write", edit(2, func(b []byte) { clear(block(b, 2)) }),
			"group 1 entries 8..8, group 2 entries 15..16"},
		{"D12 two writes that were swapped", edit(2, func(b []byte) {
			x := slices.Clone(block(b, 1))
			copy(block(b, 1), block(b, 2))
			copy(block(b, 2), x)
		}), "no valid frame 8"},
		{"D12 a write that hit another frame",
			edit(2, func(b []byte) { copy(block(b, 2), block(b, 3)); clear(block(b, 3)) }),
			"no valid frame 9, though frame 10 at offset 8192"},
		{"D12 a write one block too far",
			edit(2, func(b []byte) { copy(block(b, 4), block(b, 3)); clear(block(b, 3)) }),
			"no valid frame 10, though frame 10 at offset 16384"},
		{"D12 an older frame read instead", edit(2, func(b []byte) { copy(block(b, 2), block(b, 1)) }),
			"no valid frame 9"},
		{"a header of zeros", edit(2, func(b []byte) { clear(block(b, 0)) }), "invalid header, although frame 8"},
		{"the first header of zeros", edit(1, func(b []byte) { clear(block(b, 0)) }),
			"invalid header in the oldest segment"},
		{"a header of zeros before a prepared segment", func(t *testing.T, s *sample) {
			if err := s.log.Prepare(); err != nil {
				t.Fatal(err)
			}
			edit(2, func(b []byte) { clear(b) })(t, s)
		}, "invalid header, although a later segment exists"},
		{"a segment that is too short", resize(2, 3*blockBytes), "12288 bytes instead of 32768"},
		{"an empty segment", resize(1, 0), "invalid header"},
		{"a segment that is too long", resize(1, 9*blockBytes), "36864 bytes instead of 32768"},
		{"a missing first segment", func(t *testing.T, s *sample) { s.disk.Remove(segmentPath(1)) },
			"earlier segments are missing and still needed; " +
				"it held group 1 entries 1..7, group 2 entries 1..14"},
		{"a missing first segment, and a restating frame of zeros", func(t *testing.T, s *sample) {
			s.disk.Remove(segmentPath(1))
			edit(2, func(b []byte) { clear(b[blockBytes:]) })(t, s)
		}, "no valid frame 8, though it is the checkpoint of segments that were removed"},
		{"a restating frame of zeros", edit(2, func(b []byte) { clear(block(b, 1)) }), "no valid frame 8"},
		{"a missing segment", func(t *testing.T, s *sample) {
			s.log.Prepare()
			s.disk.Remove(segmentPath(2))
		}, "wal-0000000000000002, is missing"},
		{"segments that changed names", func(t *testing.T, s *sample) {
			s.disk.Rename(segmentPath(1), "x")
			s.disk.Rename(segmentPath(2), segmentPath(1))
			s.disk.Rename("x", segmentPath(2))
		}, "a renamed copy of wal-0000000000000002"},
		{"a segment of an older copy", func(t *testing.T, s *sample) {
			old := newSample(t).disk
			b := contentsOf(t, old, segmentPath(1))
			clear(b[blockBytes:])
			s.disk.Remove(segmentPath(1))
			f, _ := s.disk.Create(segmentPath(1))
			f.WriteAt(b, 0)
		}, "no valid frame 1"},
		{"a segment of another history", func(t *testing.T, s *sample) {
			other := &sample{disk: memfs.New(), models: []model{{}}}
			other.log = mustOpen(t, other.disk, small)
			for i := range sampleFrames {
				other.append(t, i+20)
			}
			rewrite(t, s.disk, segmentPath(1), contentsOf(t, other.disk, segmentPath(1)))
		}, "it continues frame 7, but wal-0000000000000001 ends with a different frame 7"},
		{"segments of another history before a newly started one", func(t *testing.T, s *sample) {
			other := &sample{disk: memfs.New(), models: []model{{}}}
			other.log = mustOpen(t, other.disk, small)
			for other.log.tail.seq < 3 {
				other.append(t, len(other.models)+20)
			}
			if err := s.crashDuringRotation(); err != nil {
				t.Fatal(err)
			}
			for _, seq := range []int{1, 2} {
				rewrite(t, s.disk, segmentPath(seq), contentsOf(t, other.disk, segmentPath(seq)))
			}
		}, "it continues frame 14, but wal-0000000000000002 ends with a different frame 14"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSample(t)
			c.do(t, s)
			if ce := mustReject(t, s.disk); !strings.Contains(ce.Error(), c.want) {
				t.Errorf("%q is not in the error: %v", c.want, ce)
			}
		})
	}
}

// Any of the 256 ways in which the eight sectors of a frame survive a crash.
func TestD1_AnySectorsOfTheLastWriteSurvive(t *testing.T) {
	for _, size := range []int{1, 3900} {
		s := newSample(t)
		disk := s.disk.KillClone()
		long := put(1, 1, 11, strings.Repeat("x", size))
		mustAppend(t, s.log, long)
		file, at := s.at(sampleBatches)
		tearEvery(t, disk, file, at, contentsOf(t, s.disk, file), s.last(), s.last().apply([]Save{long}))
	}
}

// tearEvery tries every subset of the sectors of a write at offset at. The log must match whole if the entire frame
// survived, and cut otherwise.
func tearEvery(t *testing.T, disk *memfs.FS, file string, at int64, after []byte, cut, whole model) {
	t.Helper()
	before := contentsOf(t, disk, file)
	frame := after[at:][:usedBytes(after[at:])]
	for mask := range 256 {
		b := slices.Clone(before)
		for k := range 8 {
			if mask>>k&1 == 1 {
				from := int(at) + 512*k
				copy(b[from:from+512], after[from:])
			}
		}
		d := disk.KillClone()
		rewrite(t, d, file, b)
		want := cut
		if bytes.Equal(b[at:][:len(frame)], frame) { // a lost sector may have had the same content before
			want = whole
		}
		l := mustRecover(t, d, small, want)
		// The truncation is permanent.
		mustAppend(t, l, put(3, 1, 1, "next"))
		mustRecover(t, d, small, want.apply([]Save{put(3, 1, 1, "next")}))
	}
}

// A torn frame is not resurrected if its lost sectors appear after recovery has truncated it, although it is then fully
// valid. Client data that looks like a frame is ignored too.
func TestD11_StaleFramesNeverRejoin(t *testing.T) {
	s := newSample(t)
	next := put(1, 1, 11, "never acknowledged")
	before := s.disk.KillClone()
	mustAppend(t, s.log, next)
	after := contentsOf(t, s.disk, segmentPath(2))

	mustRecover(t, before, small, s.last()) // its write never started
	rewrite(t, before, segmentPath(2), after)
	mustRecover(t, before, small, s.last())
	other := put(1, 1, 11, "acknowledged")
	l := mustOpen(t, before, small)
	mustAppend(t, l, other)
	mustRecover(t, before, small, s.last().apply([]Save{other}))
}

// Recovery replaces a segment without live frames by a new file, so a torn frame in it cannot reappear either.
func TestD11_ReplacedSegmentHasNothingOfTheOldOne(t *testing.T) {
	d := memfs.New()
	l := mustOpen(t, d, small)
	old := put(1, 1, 1, strings.Repeat("old", 5000))
	mustAppend(t, l, old)
	if err := d.Flip(segmentPath(1), blockBytes, 1); err != nil { // as if torn
		t.Fatal(err)
	}
	l = mustRecover(t, d, small, model{})
	b := contentsOf(t, d, segmentPath(1))
	if !isZero(b[blockBytes:]) {
		t.Fatal("the new segment is not empty")
	}
	mustAppend(t, l, put(1, 1, 1, "new"))
	mustRecover(t, d, small, model{}.apply([]Save{put(1, 1, 1, "new")}))
}

// A frame that is only in the page cache, because its sync failed, is made durable before Open returns it.
func TestD3_WhatOpenFindsIsDurable(t *testing.T) {
	s := newSample(t)
	s.disk.SetHook((&memfs.Fault{
		N: 1, Err: errors.New("EIO"), Match: func(op memfs.Op, _ string) bool { return op == memfs.OpSync },
	}).Hook)
	save := put(1, 1, 11, "doubtful")
	if err := s.log.Append([]Save{save}); !errors.Is(err, ErrFailed) {
		t.Fatalf("Append: %v", err)
	}
	found := s.last().apply([]Save{save})
	mustRecover(t, s.disk, small, found)
	mustRecover(t, s.disk.CrashClone(memfs.CrashConfig{}), small, found)
}

// The next frame reveals that the disk lost an acknowledged write.
func TestD12_LostWriteIsRejected(t *testing.T) {
	s := newSample(t)
	s.disk.SetHook((&memfs.Fault{
		N: 1, Err: memfs.ErrPretend, Match: func(op memfs.Op, _ string) bool { return op == memfs.OpWriteAt },
	}).Hook)
	s.append(t, 10)
	s.append(t, 11)
	ce := mustReject(t, s.disk)
	if want := []Range{{1, 11, 11}, {2, 21, 22}}; !slices.Equal(ce.Lost, want) {
		t.Errorf("lost is %v, want %v", ce.Lost, want)
	}
}

func TestReadBackFindsRot(t *testing.T) {
	s := newSample(t)
	file, offset := s.at(4)
	if err := s.disk.Flip(file, offset+frameHeaderBytes+12, 2); err != nil {
		t.Fatal(err)
	}
	if _, err := s.log.Entries(1, 1, 4, 1<<20); err != nil {
		t.Fatal(err)
	}
	_, err := s.log.Entries(1, 4, 6, 1<<20)
	var ce *CorruptError
	if !errors.Is(err, ErrFailed) || !errors.As(err, &ce) {
		t.Fatalf("error is %v", err)
	}
	if want := []Range{{1, 5, 5}}; !slices.Equal(ce.Lost, want) || ce.File != file {
		t.Errorf("lost is %v in %s", ce.Lost, ce.File)
	}
	if err := s.log.Append([]Save{put(1, 1, 11, "x")}); !errors.Is(err, ErrFailed) {
		t.Fatalf("Append after rot was found: %v", err)
	}
}

// Random corruption of a random log never causes a panic, and never recovers a state that did not exist.
func TestD2_RandomCorruption(t *testing.T) {
	long.Sweep(t)
	seeds := 40
	if raceEnabled {
		seeds = 5
	}
	for seed := range uint64(seeds) {
		rnd := rand.New(rand.NewPCG(seed, 6))
		f := &workload{
			disk: memfs.New(), rnd: rnd, acked: model{}, pending: model{}, history: []model{{}}, cold: seed%2 == 1,
		}
		if err := f.run(30); err != nil {
			t.Fatal(err)
		}
		names, err := f.disk.List(dir)
		if err != nil {
			t.Fatal(err)
		}
		for range 20 {
			d := f.disk.KillClone()
			name := path.Join(dir, names[rnd.IntN(len(names))])
			b := contentsOf(t, d, name)
			from := rnd.IntN(len(b))
			part := b[from:min(len(b), from+1+rnd.IntN(2*blockBytes))]
			for i := range part {
				part[i] = byte(rnd.Uint32() & rnd.Uint32())
			}
			rewrite(t, d, name, b)
			l, err := Open(d, dir, small)
			if err != nil {
				if !errors.Is(err, ErrCorrupt) {
					t.Fatalf("seed %d: %v", seed, err)
				}
				continue
			}
			// Corruption that extends to the end of the log is truncated like an interrupted write.
			if !slices.ContainsFunc(f.history, func(m model) bool { return m.diff(l) == nil }) {
				t.Fatalf("seed %d: the log was never so: %+v", seed, l.Groups())
			}
		}
	}
}

// Append has started a segment, and Prepare reclaims all others before the batch's own frame is durable. The groups'
// state then exists only in the checkpoint, and nothing follows it. If that frame is corrupt, terms and votes are lost,
// and the log must not be mistaken for an empty one.
func TestD2_OnlyTheRestatementIsLeft(t *testing.T) {
	d := memfs.New()
	l := mustOpen(t, d, small)
	voted := Save{Group: 1, HardState: raft.HardState{CurrentTerm: 5, VotedFor: 2}}
	mustAppend(t, l, voted)
	if err := l.rotate(blockBytes); err != nil {
		t.Fatal(err)
	}
	prepare(t, l, 1)
	if len(l.segments) != 1 {
		t.Fatalf("%d segments are left", len(l.segments))
	}
	mustRecover(t, d.CrashClone(memfs.CrashConfig{}), small, model{}.apply([]Save{voted}))
	if err := d.Flip(segmentPath(2), blockBytes+frameHeaderBytes, 1); err != nil {
		t.Fatal(err)
	}
	mustReject(t, d)
}

// Any number of the oldest segments may be missing if they had no live entries. Otherwise the log is rejected, and the
// error names the missing entries.
func TestMissingOldestSegments(t *testing.T) {
	seeds, rejections, losses := 40, 0, 0
	if raceEnabled {
		seeds = 8 // with fewer, no log has a dispensable segment
	}
	for seed := range uint64(seeds) {
		f := &workload{
			disk: memfs.New(), rnd: rand.New(rand.NewPCG(seed, 7)), acked: model{}, pending: model{},
			cold: seed%2 == 1,
		}
		if err := f.run(30); err != nil {
			t.Fatal(err)
		}
		l, err := f.open(f.disk)
		if err != nil {
			t.Fatal(err)
		}
		d := f.disk.KillClone()
		var live int64
		for _, s := range l.segments[:len(l.segments)-1] {
			want := rangesIn(f.acked, l, s.seq)
			if err := d.Remove(segmentPath(int(s.seq))); err != nil {
				t.Fatal(err)
			}
			if live += s.live; live == 0 {
				losses++
				f.recover(t, d.KillClone(), fmt.Sprintf("seed %d, without %s", seed, segmentName(s.seq)))
				continue
			}
			rejections++
			ce := mustReject(t, d.KillClone())
			if !slices.Equal(ce.Lost, want) {
				t.Fatalf("seed %d, without %s: lost is %v, want %v", seed, segmentName(s.seq), ce.Lost, want)
			}
		}
	}
	if rejections == 0 || losses == 0 {
		t.Fatalf("%d logs were rejected, and %d opened", rejections, losses)
	}
}

// rangesIn lists the ranges of entries in the segments up to seq.
func rangesIn(m model, l *Log, seq uint64) (rs []Range) {
	for id := raft.GroupID(1); id <= 3; id++ {
		g := l.groups[id]
		for i := m.group(id).base + 1; g != nil && i <= g.last; i++ {
			if l.segmentOf(g.spans[g.find(i)]).seq > seq {
				continue
			}
			if n := len(rs); n > 0 && rs[n-1].Group == id && rs[n-1].Last+1 == i {
				rs[n-1].Last = i
			} else {
				rs = append(rs, Range{Group: id, First: i, Last: i})
			}
		}
	}
	return rs
}
