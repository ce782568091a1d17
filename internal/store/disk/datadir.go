package disk

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/base/asynclog"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/internal/storage/stagefs"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/vfs"
)

// The data directory has stores, each in its own subdirectory, and a file that names the one in use. A successor is
// built next to the store in use, and replaces it when that file names the successor. All other stores are removed with
// the first write after a start.
const (
	storePrefix = "store-" // followed by the store's number, from 1
	currentFile = "current"
	currentCopy = "current.copy" // read if currentFile is missing or corrupt
	lockFile    = "lock"
	newSuffix   = ".new"
)

// dataDir is the state that the stores of a data directory share: the lock, the caches, and which store is in use.
//
// The invariant is that currentFile names a complete, durable store, or is missing while no store has keys. So a crash
// at any point of a restore leaves the old state or the new one:
//
//	step            directory           currentFile
//	                store-1             1
//	Successor       store-1, store-2    1            after a crash, store-2 is removed
//	Succeed         store-1, store-2    2            store-2 was synced first; after a crash, store-1 is removed
//	Close, of 1     store-2             2
type dataDir struct {
	Options
	repair
	scrubbed scrubStats
	delays   *delays

	files vfs.FS // the underlying file system, without staging
	// stage defers all file changes of Open, here and in Pebble, until the first write to the store. By then the caller
	// has accepted its state. Before that, files that look obsolete may be the only copy of the keys.
	stage    *stagefs.FS
	writable chan struct{} // closed when the stage is committed
	commit   func() error  // commits the stage, once

	cache       *pebble.Cache
	cachedFiles int               // of all stores
	fileCache   *pebble.FileCache // see sharedFileCache
	rawBytes    int64             // see rawValueBytes
	longReads   longReads
	lock        io.Closer
	undoLock    func() // removes what taking the lock has created, if nothing was written
	flushLog    func()

	mu      sync.Mutex
	current uint64            // the number of the store in use; 0: unknown
	last    uint64            // the highest number so far
	open    map[uint64]*store // by number; the directory is closed with the last one

	releaseCache func() // see reserveCache
}

func openDataDir(o Options) (*dataDir, error) { return openDataDirWith(o, (*dataDir).findCurrent) }

func openDataDirWith(o Options, findCurrent func(*dataDir) error) (*dataDir, error) {
	files := o.FS
	switch {
	case files != nil:
	case o.UnsafeNoFsync:
		files = nosyncfs.OS()
	default:
		files = vfs.OS()
	}
	f := &dataDir{Options: o, stage: stagefs.New(files), writable: make(chan struct{}), open: map[uint64]*store{}}
	f.files, f.foundSignal, f.delays = files, make(chan struct{}), newDelays()
	f.longReads = newLongReads(o.CacheBytes)
	f.Logger, f.flushLog = asynclog.Wrap(o.Logger) // Pebble logs with its locks held
	f.commit = sync.OnceValue(func() error {
		defer f.timeWrite()()
		err := f.stage.Commit()
		if err == nil {
			close(f.writable)
		}
		return err
	})
	err := f.takeLock(files)
	if err != nil {
		return nil, err
	}
	if err := findCurrent(f); err != nil {
		return nil, errors.Join(err, f.close())
	}
	f.limitMemtables()
	f.rawBytes = f.rawValueBytes()
	f.last = max(f.last, f.current)
	f.cache = pebble.NewCache(f.pebbleCacheBytes())
	if f.cachedFiles = cachedFiles(descriptorLimit()); f.Deterministic {
		f.cachedFiles = cachedFilesDeterministic
	}
	return f, nil
}

// findCurrent determines the store in use, and removes the others.
func (f *dataDir) findCurrent() (err error) {
	if f.current, err = f.readCurrent(); err != nil {
		return err
	}
	if err := f.repairCurrent(); err != nil {
		return err
	}
	return f.removeOthers()
}

// takeLock creates the directory if necessary, and locks it.
func (f *dataDir) takeLock(files vfs.FS) error {
	name := fspath.Join(f.Dir, lockFile)
	names, err := files.List(f.Dir)
	isNew := errors.Is(err, fs.ErrNotExist)
	if err != nil && !isNew {
		return err
	}
	f.undoLock = func() { // errors leave an empty file or directory
		if !slices.Contains(names, lockFile) {
			_ = files.Remove(name)
		}
		if isNew {
			_ = files.Remove(f.Dir)
		}
	}
	if err := files.MkdirAll(f.Dir); err != nil {
		return err
	}
	f.lock, err = files.Lock(name)
	return err
}

// close drops what is still staged, and releases the lock.
func (f *dataDir) close() error {
	defer f.flushLog()
	if f.fileCache != nil {
		f.fileCache.Unref()
	}
	if f.stage.Discard(); !f.stage.Committed() {
		f.undoLock()
	}
	return f.lock.Close()
}

func (f *dataDir) store(number uint64) string {
	return fspath.Join(f.Dir, storePrefix+strconv.FormatUint(number, 10))
}

// add registers a store that is open.
func (f *dataDir) add(s *store) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open[s.number] = s
}

// inUse returns the store in use, or nil.
func (f *dataDir) inUse() *store {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.open[f.current]
}

// next returns the number of a new store.
func (f *dataDir) next() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last++
	return f.last
}

// onClose is called when a store is closed. It removes the store's files unless it is the store in use.
func (f *dataDir) onClose(number uint64) (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.open[number] == nil {
		return nil // already closed
	}
	if f.current != 0 && number != f.current {
		err = f.remove(number)
	}
	if delete(f.open, number); len(f.open) == 0 {
		f.closeCorrupt()
		f.reserveCache(0)
		f.cache.Unref()
		err = errors.Join(err, f.close())
	}
	return err
}

// remove removes a store's files. Not all file systems remove directories: an empty one may stay.
func (f *dataDir) remove(number uint64) error { return f.removeDir(f.store(number)) }

func (f *dataDir) removeDir(dir string) error {
	names, err := f.stage.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, name := range names { // a file with a corrupt inode must not keep the space of the others
		err = cmp.Or(err, f.stage.Remove(fspath.Join(dir, name)))
	}
	if err == nil {
		_ = f.stage.Remove(dir)
	}
	return err
}

// stores returns the numbers of the stores in the directory.
func (f *dataDir) stores() (numbers []uint64, err error) {
	names, err := f.stage.List(f.Dir)
	for _, name := range names {
		digits, ok := strings.CutPrefix(name, storePrefix)
		if number, err := strconv.ParseUint(digits, 10, 64); ok && err == nil {
			numbers = append(numbers, number)
		}
	}
	return numbers, err
}

// removeOthers removes the stores that crashes have left behind.
func (f *dataDir) removeOthers() error {
	numbers, err := f.stores()
	if err != nil {
		return err
	}
	for _, number := range numbers {
		if number == f.current {
			continue
		}
		if number < f.current && f.hasCorruptInode(number) {
			f.Logger.Warn("failed to remove a replaced store, because the file system is corrupt",
				"path", f.store(number), "advice", "stop the member, and repair the file system with fsck")
			continue
		}
		hasKeys, err := f.hasKeys(number)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		//mutant:false disk-unnamed-store-deleted
		if f.current == 0 && hasKeys {
			return &corruptionError{f.Dir, fmt.Sprintf("%s%d has keys, but the file %q is missing", storePrefix, number,
				currentFile)}
		}
		if err := f.remove(number); err != nil {
			return err
		}
	}
	return nil
}

// hasCorruptInode reports whether a store has a file that the file system cannot look up. Its staged removal would fail
// the first write of every start.
func (f *dataDir) hasCorruptInode(number uint64) bool {
	names, err := f.files.List(f.store(number))
	return oserr.IsDataLoss(err) || slices.ContainsFunc(names, func(name string) bool {
		_, err := readFile(f.files, fspath.Join(f.store(number), name), 0)
		return oserr.IsDataLoss(err)
	})
}

// hasKeys reports whether a store has been written to. currentFile names the first store before that happens.
func (f *dataDir) hasKeys(number uint64) (bool, error) {
	names, err := f.stage.List(f.store(number))
	return slices.ContainsFunc(names, pebblefmt.IsTable), err
}

const (
	currentMagic  = "BLSd"
	currentFormat = 1
	currentBytes  = 4 + 1 + 8 + 4
)

// readCurrent returns the number of the store in use, 0 if there is none.
func (f *dataDir) readCurrent() (uint64, error) {
	number, err := f.readCurrentFrom(currentFile)
	if number != 0 || err != nil && !errors.Is(err, errCorrupt) {
		return number, err
	}
	// 0.2.0 does not update the copy. If it names a store that is gone, the one in use would be removed.
	if number, _ := f.readCurrentFrom(currentCopy); number != 0 {
		if names, _ := f.stage.List(f.store(number)); len(names) > 0 {
			return number, nil
		}
	}
	return 0, err
}

// repairCurrent rewrites each of the two files that does not name the store in use.
func (f *dataDir) repairCurrent() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, file := range []string{currentFile, currentCopy} {
		number, err := f.readCurrentFrom(file)
		if f.current == 0 || number == f.current {
			continue
		}
		if errors.As(err, new(*fs.PathError)) && !errors.Is(err, errCorrupt) {
			return err
		}
		if err := f.writeCurrent(file, f.current); err != nil {
			return err
		}
		if err != nil || file == currentFile { // the copy is missing or stale after an upgrade or a crash
			f.corruptions.Add(1)
			f.Logger.Warn("restored a corrupt or missing file from its copy", "path", fspath.Join(f.Dir, file))
		}
	}
	return nil
}

func (f *dataDir) readCurrentFrom(file string) (uint64, error) {
	name := fspath.Join(f.Dir, file)
	b, err := readFile(f.stage, name, currentBytes+1)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, readError(name, err)
	}
	number, err := parseCurrent(b)
	if errors.Is(err, errCorrupt) {
		return 0, &corruptionError{name, fmt.Sprintf("invalid store identifier %x", b)}
	}
	if err != nil {
		return 0, fmt.Errorf("%s: %w", name, err)
	}
	return number, nil
}

func appendCurrent(b []byte, number uint64) []byte {
	b = append(append(b, currentMagic...), currentFormat)
	b = binary.LittleEndian.AppendUint64(b, number)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func parseCurrent(b []byte) (number uint64, err error) {
	if len(b) > 4 && string(b[:4]) == currentMagic && b[4] != currentFormat {
		if _, err := parseCurrent(slices.Concat(b[:4], []byte{currentFormat}, b[5:])); err == nil {
			return 0, errCorrupt // the checksum is that of this format
		}
		return 0, fmt.Errorf("format %d, and this version of Balsa reads %d: a newer one wrote it", b[4], currentFormat)
	}
	//mutant:false 3 disk-current-checksum-ignored
	if len(b) != currentBytes || string(b[:4]) != currentMagic ||
		binary.LittleEndian.Uint32(b[13:]) != crc32.Checksum(b[:13], castagnoli) {
		return 0, errCorrupt
	}
	return binary.LittleEndian.Uint64(b[5:]), nil
}

// use makes a store the one in use. The file that names it is replaced atomically, so a crash leaves a valid one.
func (f *dataDir) use(number uint64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.current = 0 // unknown until both files are written, so neither store is removed
	for _, file := range []string{currentFile, currentCopy} {
		if err := f.writeCurrent(file, number); err != nil {
			return err
		}
	}
	f.current = number
	return nil
}

func (f *dataDir) writeCurrent(file string, number uint64) error {
	defer f.timeWrite()()
	name := fspath.Join(f.Dir, file)
	if err := writeFile(f.stage, name+newSuffix, appendCurrent(nil, number)); err != nil {
		return err
	}
	if err := f.stage.Rename(name+newSuffix, name); err != nil {
		return err
	}
	//mutant:nil disk-switch-not-synced
	return f.stage.SyncDir(f.Dir)
}

// readFile returns up to n bytes from the start of a file.
func readFile(files vfs.FS, name string, n int) ([]byte, error) {
	file, err := files.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.NewSectionReader(file, 0, int64(n)))
}

func writeFile(files vfs.FS, name string, b []byte) error {
	if err := files.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	file, err := files.Create(name)
	if err != nil {
		return err
	}
	if _, err = file.WriteAt(b, 0); err == nil {
		//mutant:skip disk-current-file-not-synced
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}
