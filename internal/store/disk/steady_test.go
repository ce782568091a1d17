package disk

import (
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// record runs a seed, and returns each operation on the disk, with the bytes of all files at the end.
func record(t *testing.T, seed uint64) string {
	var mu sync.Mutex
	var trace strings.Builder
	hook := func(op memfs.Op, name string) error {
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintln(&trace, op, name)
		return nil
	}
	p := newModelTest(t, seed)
	p.fs.SetHook(hook)
	for i := range 300 {
		switch i % 20 {
		case 5:
			p.must(p.d.Sync())
		case 9:
			p.trim(10)
		case 19:
			if p.r.IntN(3) == 0 {
				p.crash()
				p.fs.SetHook(hook)
			} else {
				p.succeed()
			}
		default:
			p.batch()
		}
	}
	p.must(p.d.Close())
	p.fs.SetHook(nil)
	names, err := p.fs.List("d")
	p.must(err)
	for _, dir := range names {
		files, err := p.fs.List("d/" + dir)
		if err != nil {
			continue
		}
		for _, name := range files {
			f, err := p.fs.Open("d/" + dir + "/" + name)
			p.must(err)
			size, err := f.Size()
			p.must(err)
			b, err := io.ReadAll(io.NewSectionReader(f, 0, size))
			p.must(err)
			fmt.Fprintln(&trace, dir, name, size, crc32.ChecksumIEEE(b))
		}
	}
	return trace.String()
}

// TestSteady: the same calls produce the same operations and the same files.
func TestSteady(t *testing.T) {
	long.Test(t)
	for seed := range uint64(5) {
		a, b := record(t, seed), record(t, seed)
		if a == b {
			continue
		}
		x, y := strings.Split(a, "\n"), strings.Split(b, "\n")
		for i := range x {
			if i >= len(y) || x[i] != y[i] {
				t.Fatalf("seed %d differs in line %d of %d: %q and %q", seed, i, len(x), x[i], y[min(i, len(y)-1)])
			}
		}
		t.Fatalf("seed %d: the second run has more operations", seed)
	}
}
