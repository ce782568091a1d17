package disk

import (
	"errors"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// readAll reads all that a disk has, and compares it with the model.
func (p *modelTest) readAll(fs *memfs.FS) error {
	d, err := Open(Options{Dir: "d", FS: fs, CacheBytes: 1 << 20, MemtableBytes: 256 << 10, Deterministic: true})
	if err != nil {
		return err
	}
	defer d.Close()
	// A corrupt end of the MANIFEST counts as a torn write. That leaves an earlier state, and the log or a newer
	// snapshot has the rest.
	is := d.State()
	i := slices.IndexFunc(p.states, func(m *model) bool { return m.DiskState == is })
	if i < 0 {
		p.t.Fatalf("the state is %+v", is)
	}
	r, err := d.Read()
	if err != nil {
		return err
	}
	defer r.Close()
	n := 0
	count := func([]byte, *kv.Stored) bool { n++; return true }
	if err := errors.Join(r.Versions(0, "", 0, 0, true, count), r.Changes(0, 1<<40, true, count)); err != nil {
		return err
	}
	if n != 2*len(p.states[i].all) {
		p.t.Fatalf("there are %d versions, want 2 times %d", n, len(p.states[i].all))
	}
	return nil
}

// TestCorruption: corruption in a file either is detected, with an error that names the file, or loses no data.
func TestCorruption(t *testing.T) {
	long.Sweep(t)
	p := newModelTest(t, 1)
	for i := range 100 {
		if p.batch(); i%10 == 0 {
			p.must(p.d.Sync())
		}
	}
	p.must(p.d.Sync())
	p.must(p.d.Close())
	p.must(p.readAll(p.fs.KillClone()))
	names, err := p.fs.List("d/store-1")
	p.must(err)
	names = append(names, "../"+currentFile)
	r := rand.New(rand.NewPCG(1, 2))
	noticed := map[string]int{}
	for _, name := range names {
		name = path.Join("d/store-1", name)
		f, err := p.fs.Open(name)
		p.must(err)
		size, err := f.Size()
		p.must(err)
		for range min(size, 15) {
			fs := p.fs.KillClone()
			p.must(fs.Flip(name, r.Int64N(size), 1<<r.IntN(8)))
			err := p.readAll(fs)
			if err == nil {
				continue
			}
			noticed[path.Ext(name)]++
			number, _, _ := strings.Cut(path.Base(name), ".")
			if !strings.Contains(err.Error(), number) {
				t.Errorf("%s is corrupt, and the error is: %v", name, err)
			}
			if noticed[path.Ext(name)] == 1 {
				t.Logf("%s: %v", name, err)
			}
		}
	}
	t.Log(noticed)
}
