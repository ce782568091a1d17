package offline

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/interrupt"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// tempDir is a lazily created temporary directory for the keys that a command reads: those that do not fit in memory,
// and a copy of a stopped server's store, which must not be modified.
type tempDir struct {
	beside string // the path to create it next to, unless TMPDIR is set; empty: the system's default

	mu      sync.Mutex
	dir     string
	disks   int
	removed bool
}

const (
	// memoryBytesMax is the maximum size of a store whose files are kept in memory, where they take up to twice that.
	memoryBytesMax = 256 << 20
	// tempCacheBytes is the cache size of each temporary store, whose data is read only a few times.
	tempCacheBytes = 64 << 20
	// tempMemtableBytes is the size of each of its memtables.
	tempMemtableBytes = 32 << 20
	// memoryShare lowers these sizes to a fraction of the available memory. Under "kubectl exec" a command shares the
	// member's limit, and the kernel would kill both.
	memoryShare = 32
)

// withTempDir calls do, and removes the directory when do returns or ctx is done.
func withTempDir(ctx context.Context, s *tempDir, do func() error) error {
	err := interrupt.Do(ctx, do)
	dir, removed := s.remove()
	if dir != "" && platform.IsDiskFull(err) {
		err = fmt.Errorf("%w: free some space, or set TMPDIR to a directory with more: temporary files were in %s",
			err, filepath.Dir(dir))
	}
	if removed != nil {
		err = errors.Join(err, removed)
	}
	return err
}

// openDisk is a backup.OpenDisk.
func (s *tempDir) openDisk(source string, bytes int64) (kv.Disk, error) {
	share, fitsMemory := platform.MemoryBytes()/memoryShare, source == "" && bytes <= memoryBytesMax
	if fitsMemory && bytes <= share {
		return disk.OpenInMemory()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.make(); err != nil && fitsMemory {
		return disk.OpenInMemory()
	} else if err != nil {
		return nil, fmt.Errorf("%w: set TMPDIR to a writable directory, or mount one at /tmp", err)
	}
	s.disks++
	options := disk.Options{
		Dir:        filepath.Join(s.dir, strconv.Itoa(s.disks)),
		CacheBytes: min(tempCacheBytes, share), MemtableBytes: min(tempMemtableBytes, share/2),
	}
	if source == "" {
		return disk.Open(options)
	}
	return restore.OpenCopy(options, source)
}

// make creates the directory if it does not exist yet.
func (s *tempDir) make() (err error) {
	const name = "balsa-temporary-*"
	switch {
	case s.removed:
		return context.Canceled
	case s.dir != "":
		return nil
	case s.beside != "" && os.Getenv("TMPDIR") == "":
		beside, err := filepath.Abs(s.beside) // or the parent of "new/" or "." would be that directory itself
		if err != nil {
			return err
		}
		if s.dir, err = os.MkdirTemp(existing(filepath.Dir(beside)), name); err == nil {
			return nil
		}
	}
	s.dir, err = os.MkdirTemp("", name)
	return err
}

// existing returns dir, or its nearest ancestor that exists.
func existing(dir string) string {
	for {
		above := filepath.Dir(dir)
		if _, err := os.Stat(dir); err == nil || above == dir {
			return dir
		}
		dir = above
	}
}

// remove removes the directory, and returns its name if there was one. It retries, because an interrupted command may
// still be writing there.
func (s *tempDir) remove() (dir string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.removed = true; s.dir == "" {
		return "", nil
	}
	for range 100 {
		if err = osfile.RemoveAll(s.dir); err == nil {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	return s.dir, err
}
