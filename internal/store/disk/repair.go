package disk

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/base/dirpin"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
)

// With Options.EvidenceDir, a corrupt store is replaced in three steps (ADR 24):
//
//  1. Whatever finds the corruption writes corruptFile into the store's directory. The caller closes the disk.
//  2. Open returns an empty placeholder, and leaves the corrupt store as it is: it may be the last copy.
//  3. The caller restores a snapshot into a successor, replays its whole log into the placeholder, or calls Rebuild.
//     Only then is the corrupt store removed, except for the evidence.

// corruptFile has two lines: the name of the corrupt file, and what is wrong with it.
const corruptFile = "CORRUPT"

// evidenceFileBytesMax is the size above which a corrupt file is deleted instead of kept.
const evidenceFileBytesMax = 256 << 20

// repair is the corruption and repair state of a data directory. It is in one of these states:
//
//	found  replacing
//	nil    nil        no corruption is known
//	set    nil        step 1: the store is corrupt, and serves what it can read unless it has stopped
//	nil    set        step 2: the caller has a placeholder, and the corrupt store is only read
//
// The invariant is that from step 2 on, no file of the corrupt store changes until currentFile names its replacement.
type repair struct {
	watching    atomic.Bool // Open has returned; a start that fails must not write corruptFile
	reporting   sync.Once
	found       atomic.Pointer[corruptionError] // since Open
	foundSignal chan struct{}                   // closed when found is set
	corruptions atomic.Uint64

	replacing   atomic.Pointer[corruptionError] // the cause of the placeholder; nil once the corrupt store is replaced
	placeholder uint64                          // its number

	retiring sync.Mutex // held while the corrupt store is read or replaced
	old      corruptStore
	corrupt  []uint64 // the corrupt store, or all stores if it is unknown which was in use
}

// Corruption returns how often corruption was found, in Open or since, and the corruption that is not repaired yet, or
// nil.
func (s *store) Corruption() (count uint64, err error) {
	f := s.dataDir
	if d := f.found.Load(); d != nil {
		err = d
	} else if d := f.replacing.Load(); d != nil {
		err = d
	}
	return f.corruptions.Load(), err
}

// CorruptionFound returns a channel that is closed when corruption is found after Open. Reopening starts the repair.
func (s *store) CorruptionFound() <-chan struct{} { return s.dataDir.foundSignal }

// Stopped reports whether the store in use has failed, and serves no reads.
func (s *store) Stopped() bool {
	s = s.dataDir.inUse()
	return s != nil && s.stopped() != nil
}

// report records the first corruption error, and ignores other errors. Pebble calls it while holding its own locks.
func (s *store) report(err error) {
	f := s.dataDir
	var d *corruptionError
	if !errors.As(err, &d) || !f.watching.Load() || s.readOnly {
		return
	}
	// All files seem missing once the member's directory is unmounted or exchanged. The member stops for that reason,
	// whereas a repair would restart it in the other directory.
	if dirpin.Check(fspath.Dir(f.Dir)) != nil {
		return
	}
	f.reporting.Do(func() {
		f.Logger.Error("found corruption in the store", "path", d.where, "error", d)
		// Open finds corruption of the other files by itself.
		if dir := f.store(s.number); pebblefmt.IsTable(d.where) || d.where == wholeStore {
			if err := errors.Join(writeFile(f.files, fspath.Join(dir, corruptFile), d.mark()),
				f.files.SyncDir(dir)); err != nil {
				f.Logger.Warn("failed to mark the store as corrupt", "error", err)
			}
		}
		f.corruptions.Add(1)
		f.found.Store(d)
		close(f.foundSignal)
	})
}

// reportUnlessStopped is report for errors of reads. A store that has stopped discards its writes, so its newest files
// seem to be missing or truncated.
func (s *store) reportUnlessStopped(err error) {
	if s.stopped() == nil {
		s.report(err)
	}
}

// mark returns the content of corruptFile.
func (d *corruptionError) mark() []byte { return []byte(fspath.Base(d.where) + "\n" + d.what + "\n") }

// checkMark returns the corruption that the store in use was marked with, if it is still there. An I/O error may have
// been transient, and an operator may have put the file back.
//
// The mark needs no checksum: if it is lost, the corruption is detected again.
func (f *dataDir) checkMark() error {
	mark := fspath.Join(f.store(f.current), corruptFile)
	b, err := readFile(f.stage, mark, 4096)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil && !oserr.IsDataLoss(err) {
		return unreadable(mark, err)
	}
	name, what, _ := strings.Cut(string(b), "\n")
	if name == wholeStore {
		return &corruptionError{wholeStore, strings.TrimSpace(what)}
	}
	s := f.readOnlyStore(f.current)
	live, err := s.readListing()
	if err != nil {
		return unreadable(f.store(f.current), cmp.Or(linkedPebble().Rebuild, err))
	}
	if size, ok := live[name]; ok {
		// Either read may succeed alone, and only that through the page cache reports every device error as data loss.
		err := errors.Join(s.verifyCached(name, size), s.verifyStored(context.Background(), name, size, nil))
		if err != nil {
			return err
		}
	}
	return f.stage.Remove(mark)
}

// openUnlessCorrupt is open for a store that may be marked. Pebble's background work would read the corrupt file, so
// Pebble is opened for writing only if the mark no longer applies.
func openUnlessCorrupt(o Options) (*store, error) {
	f, err := openDataDir(o)
	if err != nil {
		return nil, err
	}
	if err := f.checkMark(); err != nil {
		f.cache.Unref()
		return nil, errors.Join(err, f.close())
	}
	s, err := f.openCurrent()
	if err != nil {
		return nil, err
	}
	if err := s.Notes(func(string, []byte) error { return nil }); err != nil { // kv.Open would fail on them
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// openOrReplace opens the store in use, or a placeholder if that is corrupt.
func openOrReplace(o Options) (*store, error) {
	s, err := openUnlessCorrupt(o)
	var d *corruptionError
	if errors.As(err, &d) {
		s, err = openPlaceholder(o, d)
	}
	if err != nil {
		return nil, err
	}
	s.dataDir.watching.Store(true)
	s.report(s.stopped()) // Pebble may have found something in the background
	return s, nil
}

func openPlaceholder(o Options, d *corruptionError) (*store, error) {
	f, err := openDataDirWith(o, (*dataDir).keepCorrupt)
	if err != nil {
		return nil, err
	}
	f.placeholder = f.next()
	f.replacing.Store(d)
	f.corruptions.Store(1)
	s, err := f.openStore(f.placeholder, false)
	if err != nil {
		return nil, err
	}
	s.diagnosis = strings.TrimPrefix(d.Error(), "disk: ")
	f.Logger.Error("the store is corrupt; its files are kept until an intact copy replaces them",
		"path", d.where, "error", d)
	return s, nil
}

// keepCorrupt is findCurrent for a directory that gets a placeholder.
func (f *dataDir) keepCorrupt() (err error) {
	if err := f.findCurrent(); err != nil && !errors.Is(err, errCorrupt) {
		return err
	}
	if f.corrupt = []uint64{f.current}; f.current == 0 {
		f.corrupt, err = f.stores()
	}
	for _, number := range f.corrupt {
		f.last = max(f.last, number)
	}
	return err
}

// isPlaceholder reports whether s is the placeholder for a corrupt store that has not been replaced yet.
func (s *store) isPlaceholder() bool {
	return s.number == s.dataDir.placeholder && s.dataDir.replacing.Load() != nil
}

var errReplaced = errors.New("the corrupt store has been replaced")

// makeCurrent makes s the store in use, and removes the corrupt store that it replaces, if any. A rebuilt store must
// not replace a restored one, which is newer.
func (s *store) makeCurrent(rebuilt bool) error {
	f := s.dataDir
	f.retiring.Lock()
	defer f.retiring.Unlock()
	//mutant:earlier 2 disk-replacement-checked-before-the-lock
	d := f.replacing.Load()
	if d == nil && rebuilt {
		return errReplaced
	}
	if d == nil {
		return f.use(s.number)
	}
	//mutant:later 2 disk-corrupt-store-moved-before-the-switch
	if err := f.use(s.number); err != nil { // first, or a crash would leave a store in use that lacks files
		return err
	}
	f.closeCorrupt()
	// A rebuilt store may turn out to be too old for the log. The files of the corrupt one are then the last copy.
	err := f.keepEvidence(d, rebuilt)
	for _, number := range f.corrupt {
		err = errors.Join(err, f.remove(number))
	}
	if err != nil {
		f.Logger.Warn("failed to move the corrupt store's files", "evidence", f.EvidenceDir, "error", err)
	}
	f.replacing.Store(nil)
	f.Logger.Info("replaced the corrupt store", "evidence", f.EvidenceDir)
	return nil
}

// keepEvidence replaces the content of EvidenceDir with the corrupt file and the MANIFEST, or with all files.
func (f *dataDir) keepEvidence(d *corruptionError, all bool) error {
	if err := errors.Join(f.removeDir(f.EvidenceDir), f.stage.MkdirAll(f.EvidenceDir)); err != nil {
		return err
	}
	for _, number := range f.corrupt {
		names, _ := f.stage.List(f.store(number)) // it may be missing
		for _, name := range names {
			from := fspath.Join(f.store(number), name)
			info, err := f.baseFS().Stat(from)
			wanted := from == d.where || pebblefmt.IsManifest(name)
			if all || wanted && err == nil && info.Size() <= evidenceFileBytesMax {
				if err := f.stage.Rename(from, fspath.Join(f.EvidenceDir, name)); err != nil {
					return err
				}
			}
		}
	}
	return errors.Join(writeFile(f.stage, fspath.Join(f.EvidenceDir, corruptFile), d.mark()),
		f.stage.SyncDir(f.EvidenceDir))
}
