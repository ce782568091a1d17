package stagefs

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// player makes random calls, and records their results.
type player struct {
	fs      vfs.FS
	r       *rand.Rand
	open    []vfs.File
	results []string
}

func (p *player) note(err error, values ...any) {
	p.results = append(p.results, fmt.Sprint(err == nil, err == io.EOF, values))
}

func (p *player) name() string { return fmt.Sprintf("d%d/f%d", p.r.IntN(2), p.r.IntN(3)) }

func (p *player) play(steps int) {
	for range steps {
		switch n := p.r.IntN(16); n {
		case 0, 1, 2:
			f, err := []func(string) (vfs.File, error){p.fs.Create, p.fs.Create, p.fs.Open}[n](p.name())
			if p.note(err); err == nil {
				p.open = append(p.open, f)
			}
		case 3:
			p.note(p.fs.Remove(p.name()))
		case 4:
			from := p.name()
			p.note(p.fs.Rename(from, from[:2]+p.name()[2:]))
		case 5:
			names, err := p.fs.List(p.name()[:2])
			p.note(err, names)
		case 6:
			p.note(p.fs.MkdirAll(p.name()[:2]))
		case 7:
			p.note(p.fs.SyncDir(p.name()[:2]))
		default:
			if len(p.open) > 0 {
				p.useFile(p.r.IntN(len(p.open)))
			}
		}
	}
}

func (p *player) useFile(i int) {
	f, offset := p.open[i], p.r.Int64N(20)
	switch p.r.IntN(8) {
	case 0, 1:
		_, err := f.WriteAt(fmt.Append(nil, p.r.IntN(1e6)), offset)
		p.note(err)
	case 2:
		p.note(f.Truncate(offset))
	case 3:
		p.note(f.Allocate(offset + 1))
	case 4:
		p.note(f.Sync())
	case 5:
		p.note(f.Close())
		p.open = slices.Delete(p.open, i, i+1)
	default:
		b := []byte("??????????")
		n, err := f.ReadAt(b, offset)
		size, _ := f.Size()
		p.note(err, b[:n], size)
	}
}

func (p *player) closeAll() {
	for _, f := range p.open {
		p.note(f.Close())
	}
	p.open = nil
}

func content(fs vfs.FS) (all string) {
	for _, dir := range []string{"d0", "d1"} {
		names, err := fs.List(dir)
		all += fmt.Sprintln(dir, err == nil)
		for _, name := range names {
			f, _ := fs.Open(dir + "/" + name)
			b, _ := io.ReadAll(io.NewSectionReader(f, 0, 100))
			all += fmt.Sprintf("%s %q\n", name, b)
			f.Close()
		}
	}
	return all
}

// TestAgainstBase: staged calls have the results of direct ones, change nothing before Commit, and the same after it.
func TestAgainstBase(t *testing.T) {
	for seed := range uint64(500) {
		want, base := memfs.New(), memfs.New()
		direct := &player{fs: want, r: rand.New(rand.NewPCG(seed, 0))}
		staged := &player{fs: base, r: rand.New(rand.NewPCG(seed, 0))}
		both := func(steps int) { direct.play(steps); staged.play(steps) }
		both(int(seed % 40))
		direct.closeAll()
		staged.closeAll()
		before, stage := content(base), New(base)
		staged.fs = stage
		both(100)
		if after := content(base); after != before {
			t.Fatalf("seed %d: before Commit\n%sbecame\n%s", seed, before, after)
		}
		if err := stage.Commit(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		durable, wantDurable := base.CrashClone(memfs.CrashConfig{}), want.CrashClone(memfs.CrashConfig{})
		if content(durable) != content(wantDurable) {
			t.Fatalf("seed %d: after a crash got\n%swant\n%s", seed, content(durable), content(wantDurable))
		}
		both(30)
		for i, want := range direct.results {
			if staged.results[i] != want {
				t.Fatalf("seed %d: call %d returns %s, want %s", seed, i, staged.results[i], want)
			}
		}
		if content(base) != content(want) {
			t.Fatalf("seed %d: got\n%swant\n%s", seed, content(base), content(want))
		}
	}
}

// TestCommitIsDurable: whichever call of Commit fails, it says so, and otherwise the fsyncs have run.
func TestCommitIsDurable(t *testing.T) {
	for n := 1; ; n++ {
		base := memfs.New()
		stage := New(base)
		errDir := stage.MkdirAll("d0")
		f, err := stage.Create("d0/new")
		if err != nil {
			t.Fatal(errDir, err)
		}
		_, err = f.WriteAt([]byte("x"), 0)
		if err := errors.Join(err, f.Sync(), stage.Rename("d0/new", "d0/f"), stage.SyncDir("d0")); err != nil {
			t.Fatal(err)
		}
		want, fault := content(stage), &memfs.Fault{N: n, Err: syscall.EIO}
		base.SetHook(fault.Hook)
		err = stage.Commit()
		if !fault.Fired() {
			if got := content(base.CrashClone(memfs.CrashConfig{})); err != nil || got != want {
				t.Errorf("%v; after a crash there is\n%swant\n%s", err, got, want)
			}
			return
		}
		if !errors.Is(err, syscall.EIO) || stage.Commit() == nil || f.Sync() == nil {
			t.Errorf("call %d has failed, and Commit returns %v", n, err)
		}
		f.Close()
	}
}

func TestRepeatedSyncsAreSkipped(t *testing.T) {
	base, calls := memfs.New(), map[memfs.Op]int{}
	err, stage := base.MkdirAll("d0"), New(base)
	base.SetHook(func(op memfs.Op, _ string) error { calls[op]++; return nil })
	for _, name := range []string{"d0/a", "d0/b"} {
		_, errCreate := stage.Create(name)
		err = errors.Join(err, errCreate, stage.MkdirAll("d0"), stage.SyncDir("d0"), stage.SyncDir("d0"))
	}
	const syncs = 3 // one at once, and one for each file
	if err := errors.Join(err, stage.Commit()); err != nil || calls[memfs.OpSyncDir] != syncs {
		t.Errorf("%v, after the calls %v", err, calls)
	}
	if calls[memfs.OpMkdirAll] != 1 {
		t.Errorf("the calls were %v", calls)
	}
}
