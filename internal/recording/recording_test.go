package recording

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/balsa-raft/balsa/raft"
)

func TestValues(t *testing.T) {
	for _, without := range []bool{false, true} {
		b := recordDeposedLeader(t, Options{NoValues: without, PartBytes: 1})
		if mustReplay(t, b); bytes.Contains(b, []byte(secret)) == without {
			t.Errorf("NoValues is %v, and so is whether the values are there", without)
		}
	}
	large := slices.Repeat([]raft.Proposal{{Data: make([]byte, 1<<20)}}, 100)
	if v := valuesOf(Propose{large}, nil); len(v[0]) != valueBytesMax || len(v) != stepsBytes/valueBytesMax {
		t.Errorf("%d values of %d bytes", len(v), len(v[0]))
	}
}

// TestDivergence gives the core an input that bypasses the recording.
func TestDivergence(t *testing.T) {
	for want, unseen := range map[string]func(*raft.Raft){
		"Outcome.Effects.Save.Entries had a length": func(r *raft.Raft) { r.Propose(raft.Proposal{}) },
		"Raft.config.UncommittedBytesMax was 99999": func(r *raft.Raft) { r.LimitUncommitted(99999) },
	} {
		c := newTrio(t)
		tape := startTape(c.leader(), Options{PartBytes: 1})
		unseen(c.leader().Raft)
		c.run(100, secret)
		steps, err := replay(finish(tape))
		d, ok := errors.AsType[*DivergedError](err)
		if !ok || !strings.Contains(d.Detail, want) || int(d.Step.Number) < len(steps)-1 {
			t.Errorf("after %d steps: %v, want %s", len(steps), err, want)
		}
	}
}

// TestDivergenceNamesAnotherRelease, and only another. The main module's version is an application's, and says nothing.
func TestDivergenceNamesAnotherRelease(t *testing.T) {
	_, own, _ := strings.Cut(ownProgram(), releaseSeparator)
	for program, want := range map[string]string{
		ownProgram():          "",
		"v9.9.9 balsa/" + own: "",
		"(devel) balsa/9.9.9": "Balsa 9.9.9",
		"(devel)":             "Balsa 0.7.0 or earlier",
		"v" + own:             "Balsa 0.7.0 or earlier",
	} {
		c, tape := newTrio(t), NewTape(Options{})
		tape.head.Program = program
		c.leader().Record(tape)
		c.leader().Raft.Propose(raft.Proposal{})
		c.run(1, secret)
		_, err := replay(finish(tape))
		d, ok := errors.AsType[*DivergedError](err)
		if !ok || d.OtherRelease != want || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "Another release recorded it") != (want != "") {
			t.Errorf("recorded by %q: %v", program, err)
		}
	}
}

func TestPanicIsReplayed(t *testing.T) {
	t.Parallel()
	r := newTrio(t).leader()
	tape := startTape(r, Options{})
	want := catchPanic(func() { r.Applied(1e6) })
	if s := mustReplay(t, finish(tape))[1]; want == "" || s.Panic != want || !s.Panicked {
		t.Errorf("the member panics with %q, and the replay with %q", want, s.Panic)
	}
}

// TestSlowWriter: the core keeps running while nobody reads the tape, and the recording resumes after the gap.
func TestSlowWriter(t *testing.T) {
	c := newTrio(t)
	tape := startTape(c.leader(), Options{})
	c.run(queueBytesMax/valueBytesMax/2, strings.Repeat("x", valueBytesMax))
	if tape.bytes > queueBytesMax+stepsBytes {
		t.Fatalf("%d bytes wait", tape.bytes)
	}
	taken := tape.take()
	c.run(5, secret)
	tape.frames = append(taken, tape.frames...)
	steps := mustReplay(t, finish(tape))
	gap := slices.IndexFunc(steps, func(s Step) bool { return s.Missed > 0 })
	if last := steps[len(steps)-1]; gap < 0 || last.Status.String() != c.leader().Status().String() {
		t.Errorf("a gap at %d, and in the end %v", gap, last.Status)
	}
}

func TestTapesAreBounded(t *testing.T) {
	r := newTrio(t).leader()
	for range tapesMax {
		startTape(r, Options{})
	}
	if err := startTape(r, Options{}).Copy(t.Context(), nil); err != ErrBusy {
		t.Errorf("one too many: %v", err)
	}
	dead, w := io.Pipe()
	dead.Close()
	for _, tape := range r.tapes {
		tape.Copy(t.Context(), w)
	}
	if r.Tick(); r.tapes != nil {
		t.Error("the core keeps tapes whose writers have failed")
	}
}

func TestOffAllocatesNothing(t *testing.T) {
	c := newTrio(t)
	r, n := c.leader(), uint64(0)
	if got := testing.AllocsPerRun(10, func() {
		r.Clock(c.now)
		r.LimitUncommitted(1 << 20)
		r.Wake(func(raft.NodeID) uint64 { return n })
		r.Effects()
	}); got != 0 {
		t.Errorf("%v allocations", got)
	}
}

func TestKeep(t *testing.T) {
	const size = 200_000
	c := newTrio(t)
	tape := startTape(c.leader(), Options{PartBytes: size / PartsInFile})
	c.run(1500, secret)
	whole := finish(tape)
	dies := io.MultiReader(bytes.NewReader(whole[:len(whole)-3]), iotest.ErrReader(errors.New("it died")))
	dir := t.TempDir()
	path := filepath.Join(dir, "a.rec")
	t.Chdir(dir)
	kept, err := Keep("a.rec", size, dies, func() { t.Chdir(t.TempDir()) })
	b, _ := os.ReadFile(path)
	if err != nil || kept != (Kept{int64(len(b)), true, "it died"}) || len(b) > size || len(b) < size*49/100 {
		t.Fatalf("%d bytes of %d: %+v, %v", len(b), len(whole), kept, err)
	}
	if steps := mustReplay(t, b); steps[0].Number == 0 || steps[len(steps)-1].Number != tape.head.Steps {
		t.Errorf("steps %d to %d of %d", steps[0].Number, steps[len(steps)-1].Number, tape.head.Steps)
	}
	if _, err := Keep(path, size, bytes.NewReader(whole), func() {}); !errors.Is(err, os.ErrExist) {
		t.Errorf("over another recording: %v", err)
	}
	if _, err := Keep(path+"2", 1000, bytes.NewReader(whole), func() {}); err == nil {
		t.Error("an image fits into a thousand bytes")
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("there are %v", files)
	}
}

func TestCorruption(t *testing.T) {
	b := recordDeposedLeader(t, Options{})
	for i := range b {
		if i > 30 && i < len(b)-30 && i%37 != 0 {
			continue
		}
		if _, err := replay(b[:i]); !errors.Is(err, ErrCut) {
			t.Errorf("cut at %d: %v", i, err)
		}
		b[i] ^= 0x10
		if _, err := replay(b); !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrCut) && !errors.Is(err, ErrFormat) {
			t.Errorf("a bit of byte %d: %v", i, err)
		}
		b[i] ^= 0x10
	}
	if _, err := replay(append(b, b...)); !errors.Is(err, ErrDamaged) {
		t.Errorf("two in a file: %v", err)
	}
}

// FuzzReplay recomputes the checksums, so that the bytes reach the decoder and the core.
func FuzzReplay(f *testing.F) {
	frames, _ := newFrameReader(bytes.NewReader(recordDeposedLeader(f, Options{NoValues: true})))
	image, _ := frames.next()
	d := decoder{b: slices.Clone(image.body)}
	d.get(currentLayout().head, new(head))
	steps, _ := frames.next()
	f.Add(uint16(0), d.b, steps.body)
	f.Fuzz(func(t *testing.T, without uint16, core, steps []byte) {
		replay(append([]byte(preamble), core...))
		lines := strings.SplitAfter(currentLayout().text, "\n")
		if i := int(without); i > 0 && i < len(lines) {
			lines = slices.Delete(lines, i, i+1)
		}
		var e encoder
		e.put(currentLayout().head, &head{Layout: strings.Join(lines, "")})
		image := frame{kindImage, append(e.b, core...)}
		if _, err := replay(frame{kindSteps, steps}.appendTo(image.appendTo([]byte(preamble)))); err == nil {
			t.Error("a recording without an end is whole")
		}
	})
}

// BenchmarkImage measures how long the start of a part blocks a core with 100,000 entries in memory.
func BenchmarkImage(b *testing.B) {
	r := newTrio(b).leader()
	r.Propose(make([]raft.Proposal, 100_000)...)
	for b.Loop() {
		NewTape(Options{}).startPart(r)
	}
}

// BenchmarkInput measures the cheapest input: on the bare core, without a tape, and with one.
func BenchmarkInput(b *testing.B) {
	c := newTrio(b)
	r := c.leader()
	run := func(name string, clock func(raft.Nanos)) {
		b.Run(name, func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				if clock(c.now); i%4096 == 0 && r.tapes != nil {
					r.tapes[0].take()
				}
			}
		})
	}
	run("bare", r.Raft.Clock)
	run("off", r.Clock)
	startTape(r, Options{})
	run("on", r.Clock)
}
