package disk

import (
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// pinningFS lets Pebble take a checkpoint without writing to the disk. The checkpoint's directory is in memory, and a
// hard link into it pins the table instead: Pebble's removal of a pinned table is deferred until it is unpinned.
//
// So a checkpoint needs neither hard links nor free space, and a crash leaves only obsolete tables, which Pebble
// removes at the next start.
type pinningFS struct {
	pebblevfs.FS
	target string // the checkpoint's directory

	taking sync.Mutex // held while a checkpoint is taken

	mu       sync.Mutex
	memory   pebblevfs.FS    // holds target while a checkpoint is taken
	linked   []string        // the tables of that checkpoint
	pinned   map[string]int  // reference count by path: how many checkpoints use the table
	obsolete map[string]bool // pinned tables whose removal is deferred
}

func newPinningFS(files pebblevfs.FS, dir string) *pinningFS {
	return &pinningFS{
		FS: files, target: fspath.Join(dir, "checkpoint"), pinned: map[string]int{}, obsolete: map[string]bool{},
	}
}

// capture calls take with a directory for a checkpoint. It returns the files that take has written there, and the
// tables that it has pinned, even after an error.
func (p *pinningFS) capture(take func(dir string) error) (memory pebblevfs.FS, tables []string, err error) {
	p.taking.Lock()
	defer p.taking.Unlock()
	p.mu.Lock()
	p.memory = pebblevfs.NewMem()
	p.mu.Unlock()
	err = take(p.target)
	p.mu.Lock()
	defer p.mu.Unlock()
	memory, tables, p.memory, p.linked = p.memory, p.linked, nil, nil
	return memory, tables, err
}

// fsFor returns the file system that holds the named file.
func (p *pinningFS) fsFor(name string) pebblevfs.FS {
	if !strings.HasPrefix(name, p.target) {
		return p.FS
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.memory
}

func (p *pinningFS) Create(name string, category pebblevfs.DiskWriteCategory) (pebblevfs.File, error) {
	return p.fsFor(name).Create(name, category)
}

func (p *pinningFS) OpenDir(name string) (pebblevfs.File, error) { return p.fsFor(name).OpenDir(name) }
func (p *pinningFS) MkdirAll(dir string, mode os.FileMode) error {
	return p.fsFor(dir).MkdirAll(dir, mode)
}
func (p *pinningFS) List(dir string) ([]string, error)            { return p.fsFor(dir).List(dir) }
func (p *pinningFS) Stat(name string) (pebblevfs.FileInfo, error) { return p.fsFor(name).Stat(name) }
func (p *pinningFS) RemoveAll(name string) error                  { return p.fsFor(name).RemoveAll(name) }

// Link pins a table, if the link is for a checkpoint. Pebble removes no table before it has linked them all.
func (p *pinningFS) Link(from, to string) error {
	if !strings.HasPrefix(to, p.target) {
		return p.FS.Link(from, to)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pinned[from]++
	p.linked = append(p.linked, from)
	return nil
}

func (p *pinningFS) Remove(name string) error {
	if p.deferRemoval(name) {
		return nil
	}
	return p.fsFor(name).Remove(name)
}

// deferRemoval marks a table as obsolete, and reports whether it is pinned.
func (p *pinningFS) deferRemoval(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pinned[name] > 0 {
		p.obsolete[name] = true
	}
	return p.obsolete[name]
}

// unpin returns the tables that have to be removed now.
func (p *pinningFS) unpin(tables []string) (obsolete []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range tables {
		if p.pinned[name]--; p.pinned[name] > 0 {
			continue
		}
		if p.obsolete[name] {
			obsolete = append(obsolete, name)
		}
		delete(p.pinned, name)
		delete(p.obsolete, name)
	}
	return obsolete
}

// obsoleteTables returns the tables that only checkpoints use.
func (p *pinningFS) obsoleteTables() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(p.obsolete))
}
