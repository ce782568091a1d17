package drill

import (
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"syscall"
)

const sectorBytes = 512

// pageCache is an undo log of the writes that a process has not synced. A nil one loses nothing.
type pageCache struct {
	mu     sync.Mutex
	random *rand.Rand
	dirty  []*dirtyFile
	isLost bool
}

// inode follows a file through renames, and outlives the descriptor of the process. Its finalizer closes it.
type inode struct {
	*os.File
	info fs.FileInfo
}

type dirtyFile struct {
	inode
	syncedSize int64
	synced     map[int64][]byte // the old contents of sectors, by offset
}

func (c *pageCache) open(path string) (n inode, err error) {
	if c == nil {
		return n, nil
	}
	if n.File, err = os.OpenFile(path, os.O_RDWR, 0); err == nil {
		n.info, err = n.Stat()
	}
	return n, err
}

func (n inode) is(f *dirtyFile) bool { return os.SameFile(n.info, f.info) }

func (n inode) size() int64 {
	info, err := n.Stat()
	must(err)
	return info.Size()
}

// write saves the sectors of a range before do overwrites them.
func (c *pageCache) write(n inode, offset int64, length int, do func() error) error {
	if c == nil {
		return do()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isLost {
		return syscall.EIO
	}
	if !slices.ContainsFunc(c.dirty, n.is) {
		c.dirty = append(c.dirty, &dirtyFile{n, n.size(), map[int64][]byte{}})
	}
	f, first := c.dirty[slices.IndexFunc(c.dirty, n.is)], offset/sectorBytes*sectorBytes
	old := make([]byte, length+2*sectorBytes)
	_, _ = n.ReadAt(old, first) // there are zeros beyond the end
	for at := first; at < offset+int64(length); at += sectorBytes {
		if f.synced[at] == nil {
			f.synced[at] = old[at-first:][:sectorBytes]
		}
	}
	return do()
}

func (c *pageCache) sync(n inode) error {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isLost {
		return syscall.EIO
	}
	c.dirty = slices.DeleteFunc(c.dirty, n.is)
	return nil
}

// lose undoes all unsynced writes of some files, and random sectors of the others.
func (c *pageCache) lose() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.dirty {
		size, isTorn := f.size(), c.random.IntN(2) == 0
		for at := int64(0); at < size; at += sectorBytes {
			if old := f.synced[at]; old != nil && (!isTorn || c.random.IntN(2) == 0) {
				_, err := f.WriteAt(old, at)
				must(err)
			}
		}
		if !isTorn {
			size = min(size, f.syncedSize)
		}
		must(f.Truncate(size))
	}
	c.dirty, c.isLost = nil, true
}
