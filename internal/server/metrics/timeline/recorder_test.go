package timeline

import (
	"context"
	"errors"
	"log/slog"
	"math/bits"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/vfs"
)

// memoryFile is a storage that can fail or hang.
type memoryFile struct {
	mu   sync.Mutex
	data []byte
	err  error
	hang chan struct{} // if set, writes wait until it is closed
}

func (f *memoryFile) read() ([]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.data), nil
}

func (f *memoryFile) append(records []byte) error {
	old, _ := f.read()
	return f.replace(append(old, records...))
}

func (f *memoryFile) replace(file []byte) error {
	if f.hang != nil {
		<-f.hang
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		f.data = file
	}
	return f.err
}

func (f *memoryFile) fail(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = err
}

// testMember runs a Recorder in a synctest bubble.
type testMember struct {
	*Recorder
	stop func()

	mu     sync.Mutex
	totals Totals
}

func startMember(t *testing.T, file storage) *testMember {
	m := &testMember{}
	m.Recorder = New(Config{ID: 1, Name: "n1", Version: "1.2.3", Logger: slog.New(slog.DiscardHandler),
		Totals: func() Totals {
			m.mu.Lock()
			defer m.mu.Unlock()
			return m.totals
		}})
	m.file = file
	ctx, cancel := context.WithCancel(context.Background())
	ready := make(chan struct{})
	close(ready)
	var running sync.WaitGroup
	running.Go(func() { m.Run(ctx, ready, func() string { return "" }) })
	m.stop = func() { cancel(); running.Wait() }
	t.Cleanup(m.stop)
	synctest.Wait()
	return m
}

func observe(h *Histogram, d time.Duration) {
	h.First, h.Bounded = time.Millisecond, 14
	h.Sum += d
	h.Counts[min(bits.Len64(uint64((d-1)/h.First)), int(h.Bounded))]++
}

// write takes as long as its fsync.
func (m *testMember) write(fsync time.Duration) {
	time.Sleep(fsync)
	m.mu.Lock()
	defer m.mu.Unlock()
	observe(&m.totals.Write, fsync)
	observe(&m.totals.Fsync, fsync)
}

// work writes once per minute.
func (m *testMember) work(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Minute) {
		m.write(2 * time.Millisecond)
	}
}

func (m *testMember) report(r Request) *Report {
	g := r.Grid(time.Now())
	return Merge([]Source{{ID: 1, Name: "n1", Voter: true, Local: m.Local(g)}}, g, time.Now())
}

func eventTexts(r *Report) string {
	var texts []string
	for _, e := range slices.Backward(r.Events) {
		texts = append(texts, e.Text)
	}
	return strings.Join(texts, "\n")
}

// TestMorningAfter: a stall and its cause survive a crash, and hours of later history.
func TestMorningAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := &memoryFile{}
		m := startMember(t, file)
		m.work(20 * time.Minute)
		started := time.Now()
		m.write(7 * time.Second)
		m.work(20 * time.Minute)
		crashed, _ := file.read()
		m.stop()
		time.Sleep(30 * time.Minute)
		m = startMember(t, &memoryFile{data: crashed})
		m.work(3 * time.Hour)

		r := m.report(Request{Points: 360})
		want := "n1 started with version 1.2.3\nA WAL fsync on n1 took 7.0 s\n" +
			"n1 crashed or was killed, within 10 s of this time\n" +
			"n1 started with version 1.2.3, after 30 min of downtime"
		if got := eventTexts(r); got != want {
			t.Errorf("events:\n%s", got)
		}
		if len(r.Stalls) != 2 {
			t.Fatalf("stalls: %+v", r.Stalls)
		}
		if s := r.Stalls[0]; s.Cause != "There was no quorum without n1" || s.End.Sub(s.At) < 30*time.Minute {
			t.Errorf("the downtime: %+v", s)
		}
		if s := r.Stalls[1]; s.Cause != "A WAL fsync on n1 took 7.0 s" || s.At.Sub(started).Abs() > fineInterval {
			t.Errorf("the stall at %v: %+v", started, s)
		}
		fsyncs := seriesOf(t, r, "fsyncMax")
		at := func(when time.Time) *float64 { return fsyncs[int64(when.Sub(r.From).Seconds())/r.StepSeconds] }
		if peak := at(started.Add(7 * time.Second)); peak == nil || int(*peak) != 7000 {
			t.Error("the stall is missing from the chart")
		}
		if at(started.Add(35*time.Minute)) != nil || at(started.Add(2*time.Hour)) == nil {
			t.Error("the chart must have a gap for the downtime, and only there")
		}
	})
}

// TestAppendsAreCompacted: the file is rewritten before it exceeds its bound.
func TestAppendsAreCompacted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := &memoryFile{}
		m := startMember(t, file)
		for range 200 {
			for range 50 {
				m.Record(Event{Kind: Backup, Text: strings.Repeat("x", 1000)})
			}
			synctest.Wait()
			if data, _ := file.read(); len(data) > appendedBytesMax+2*pendingBytesMax {
				t.Fatalf("the file has %d bytes", len(data))
			}
		}
	})
}

// TestDiskFailure: the history stays available while its file cannot be written, and the file catches up.
func TestDiskFailure(t *testing.T) {
	for _, fault := range []string{"error", "hang"} {
		t.Run(fault, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				file := &memoryFile{hang: make(chan struct{})}
				repair := func() { close(file.hang) }
				if fault == "error" {
					file = &memoryFile{err: errors.New("no space left on device")}
					repair = func() { file.fail(nil) }
				}
				m := startMember(t, file)
				m.Record(Event{Kind: DiskFull})
				m.work(2 * time.Hour)
				if len(m.Events(time.Time{})) != 2 || m.Window(5*time.Minute).Writes == 0 {
					t.Errorf("the history in memory: %+v", m.Events(time.Time{}))
				}
				repair()
				time.Sleep(2 * retryInterval)
				data, _ := file.read()
				if past, intact := decode(data); !intact || len(past.events[DiskFull]) != 1 || len(past.minutes) < 120 {
					t.Errorf("intact %v, %d minutes, events %v", intact, len(past.minutes), past.events)
				}
			})
		})
	}
}

// TestFailedStartWritesNothing: a start that is rejected must leave the data directory unchanged.
func TestFailedStartWritesNothing(t *testing.T) {
	dir := t.TempDir()
	r := New(Config{
		ID: 1, FS: vfs.OS(), Dir: dir, Logger: slog.New(slog.DiscardHandler), Totals: func() Totals { return Totals{} },
	})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r.Run(ctx, make(chan struct{}), func() string { return "" })
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("%v, %v", files, err)
	}
}

// TestPauseIsNotBlamedOnTheDisk: an fsync that was in flight while the process did not run only seems slow.
func TestPauseIsNotBlamedOnTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &testMember{}
		m.Recorder = New(Config{ID: 1, Name: "n1", Totals: func() Totals { return m.totals }})
		s := &sampler{Recorder: m.Recorder}
		s.beat(time.Now())
		m.write(5250 * time.Millisecond)
		s.beat(time.Now())
		s.sample()
		r := m.report(Request{Seconds: 60})
		const want = "n1 did not run for 5.0 s (process or VM paused, or no CPU)"
		if eventTexts(r) != want || len(r.Stalls) != 1 || r.Stalls[0].Cause != want {
			t.Errorf("%s\n%+v", eventTexts(r), r.Stalls)
		}
	})
}

func TestIdleMemberRarelyWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := &memoryFile{}
		m := startMember(t, file)
		writesWithin := func(d time.Duration) bool {
			before, _ := file.read()
			time.Sleep(d)
			after, _ := file.read()
			return len(after) > len(before)
		}
		if writesWithin(idleFlushInterval-time.Second) || !writesWithin(2*time.Second) {
			t.Error("an idle member must write once per idleFlushInterval")
		}
		crashed, _ := file.read()
		m.write(time.Millisecond)
		if !writesWithin(flushInterval + fineInterval) {
			t.Error("a member that is no longer idle does not write")
		}
		m.stop()
		time.Sleep(30 * time.Minute)
		got := eventTexts(startMember(t, &memoryFile{data: crashed}).report(Request{Points: 360}))
		if !strings.Contains(got, "within 5 min of this time") || !strings.Contains(got, "25 min of downtime") {
			t.Errorf("events:\n%s", got)
		}
	})
}
