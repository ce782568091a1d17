package pebblefmt

import (
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// Pins is a file system that lets Pebble take a checkpoint without writing to the disk. The checkpoint's directory is
// in memory, and a hard link into it pins the table instead: Pebble's removal of a pinned table is deferred until it is
// unpinned.
//
// So a checkpoint needs neither hard links nor free space, and a crash leaves only obsolete tables, which Pebble
// removes at the next start.
type Pins struct {
	vfs.FS
	target string // the checkpoint's directory

	taking sync.Mutex // held while a checkpoint is taken

	mu       sync.Mutex
	memory   vfs.FS          // holds target while a checkpoint is taken
	linked   []string        // the tables of that checkpoint
	pinned   map[string]int  // reference count by path: how many checkpoints use the table
	obsolete map[string]bool // pinned tables whose removal is deferred
}

func newPins(files vfs.FS, dir string) *Pins {
	return &Pins{
		FS: files, target: fspath.Join(dir, "checkpoint"), memory: vfs.NewMem(),
		pinned: map[string]int{}, obsolete: map[string]bool{},
	}
}

// Checkpoint is the files of a database at one moment, except for the disposable ones.
type Checkpoint struct {
	Memory   vfs.FS
	Dir      string   // in Memory
	Metadata []string // the names in Dir: the MANIFEST and the markers
	Tables   []string // the paths of the tables and blob files, which are pinned
}

// Checkpoint takes a checkpoint of the database that was opened with p. The caller unpins its tables, even after an
// error.
func (p *Pins) Checkpoint(db *pebble.DB) (c Checkpoint, err error) {
	p.taking.Lock()
	defer p.taking.Unlock()
	p.mu.Lock()
	p.memory = vfs.NewMem()
	p.mu.Unlock()
	err = db.Checkpoint(p.target)
	p.mu.Lock()
	defer p.mu.Unlock()
	c.Memory, c.Tables, p.memory, p.linked = p.memory, p.linked, vfs.NewMem(), nil
	if err != nil {
		return c, err
	}
	names, err := c.Memory.List(p.target)
	c.Dir, c.Metadata = p.target, slices.DeleteFunc(names, isDisposable)
	return c, err
}

// fsFor returns the file system that holds the named file.
func (p *Pins) fsFor(name string) vfs.FS {
	if !strings.HasPrefix(name, p.target) {
		return p.FS
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.memory
}

func (p *Pins) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return p.fsFor(name).Create(name, category)
}

func (p *Pins) OpenDir(name string) (vfs.File, error) { return p.fsFor(name).OpenDir(name) }
func (p *Pins) MkdirAll(dir string, mode os.FileMode) error {
	return p.fsFor(dir).MkdirAll(dir, mode)
}
func (p *Pins) List(dir string) ([]string, error)      { return p.fsFor(dir).List(dir) }
func (p *Pins) Stat(name string) (vfs.FileInfo, error) { return p.fsFor(name).Stat(name) }
func (p *Pins) RemoveAll(name string) error            { return p.fsFor(name).RemoveAll(name) }

// Link pins a table, if the link is for a checkpoint. Pebble removes no table before it has linked them all.
func (p *Pins) Link(from, to string) error {
	if !strings.HasPrefix(to, p.target) {
		return p.FS.Link(from, to)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pinned[from]++
	p.linked = append(p.linked, from)
	return nil
}

func (p *Pins) Remove(name string) error {
	if p.deferRemoval(name) {
		return nil
	}
	return p.fsFor(name).Remove(name)
}

// deferRemoval marks a table as obsolete, and reports whether it is pinned.
func (p *Pins) deferRemoval(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pinned[name] > 0 {
		p.obsolete[name] = true
	}
	return p.obsolete[name]
}

// Unpin returns the tables that the caller has to remove now.
func (p *Pins) Unpin(tables []string) (obsolete []string) {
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

// Obsolete returns the tables that only checkpoints use.
func (p *Pins) Obsolete() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(p.obsolete))
}
