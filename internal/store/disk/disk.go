package disk

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/base/abspath"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// Options configures a disk.
type Options struct {
	Dir string // a dedicated directory, created if it does not exist
	FS  vfs.FS // nil: the operating system's

	// CacheBytes bounds the block cache, and MemtableBytes each of up to four memtables. The defaults are 256 MiB and
	// 32 MiB. The cache grows with the keys, and reaches its limit only in a large store.
	CacheBytes, MemtableBytes int64

	Logger *slog.Logger // nil: slog.Default

	// Deterministic moves all background work into calls of Sync and Commit, so that the same calls produce the same
	// files.
	Deterministic bool

	// SortDir, if set, opens the disk for a bulk load, during which it serves no clients. Restores and imports sort
	// their data in this directory, which must exist, and background work is not throttled.
	SortDir string

	// UnsafeNoFsync skips every fsync, so a crash of the host can corrupt the store. It has no effect if FS is set.
	UnsafeNoFsync bool

	// EvidenceDir, if set, makes Open return an empty disk instead of failing on a corrupt one, for a caller that can
	// restore its state. The corrupt store is left untouched until the first Commit or Succeed. Then its corrupt file
	// replaces the content of this directory, which must be on the same file system.
	EvidenceDir string

	// For tests with few keys. The defaults are the constants of the same names, and half a memtable for bulkBytes.
	blockKeys, recentBytesMax, bulkBytes int64
	rewriteAge                           time.Duration
}

const (
	cacheBytes        = 256 << 20
	memtableBytes     = 32 << 20
	memtablesMax      = 4   // unflushed memtables at which writes stall
	blobValueBytesMin = 128 // values of at least this size go to blob files, which halves the writes
	// blobDepthMax is how many blob files the values of adjacent keys may be spread over. If it is too low, each Pebble
	// compaction rewrites randomly overwritten values: with 10 million keys and 100 files, write amplification is 10
	// instead of 6. The cost is locality: adjacent keys that were written at different times take longer to read.
	blobDepthMax = 1000
	blockBytes   = 8 << 10 // the unit of a read; the index of a large store must fit the cache
	// filterBits is the bits per key of a table's Bloom filter, which lets a lookup skip most tables.
	filterBits = 10
	// flushFileBytesMin is the least target size of the files that a flush writes.
	flushFileBytesMin = 2 << 20
	// rewriteAge is the age below which a blob file is not rewritten.
	rewriteAge = 5 * time.Second
)

// store is a kv.Disk: one Pebble database, in a subdirectory of a dataDir.
//
// A batch passes three stages. Commit makes it visible to new readers, in a memtable. A flush makes it durable, with
// all batches before it. Only Sync waits for that. So these invariants hold:
//
//   - Pebble has a prefix of the committed batches, also after a crash. Each batch has its changes, their events, the
//     counts that they change, and the kv.DiskState, so these always match.
//   - A reader sees the batches that were committed before it was opened, and no later one.
//   - The first failed write, flush or fsync stops the store for good: see lifecycle.
//
// A very large command takes several batches, called parts. Each but the last has the state from before the command,
// so Pebble then has versions of a revision that is not current yet. With such a command at revision 10:
//
//	after                    state.Current  complete  written
//	the batch of revision 9  9              9         9
//	the first part of 10     9              9         10       the command reads its own writes
//	the last part of 10      10             10        10
//	a crash between them     9              9         9        until Undo, Pebble still has the first part
type store struct {
	dataDir *dataDir
	number  uint64 // of its subdirectory
	db      *pebble.DB
	logger  *slog.Logger

	opened    atomic.Bool     // pebble.Open has returned
	readOnly  bool            // it is a corruptStore
	diagnosis string          // see Diagnosis
	pins      *pebblefmt.Pins // keeps the files of checkpoints from being deleted

	// The end of the MANIFEST's last fsynced record, and how far checkManifest has verified it.
	manifestSynced, manifestChecked atomic.Pointer[manifestEnd]

	// Both are raised after Pebble has the batch, and a reader loads them before it opens its iterator. So they may
	// understate what it sees, and never overstate it.
	written  atomic.Int64 // the newest revision that a read may ask for; it may be that of a command in parts
	complete atomic.Int64 // the newest revision of which Pebble has all changes

	steps          atomic.Int64 // iterator steps of all finished reads: see stepsOf
	tombstoneSteps atomic.Int64 // those spent on Pebble's tombstones, since the last full compaction

	// resizeCache sets these.
	cacheBytes        atomic.Int64 // the part of the shared block cache that this store needs
	valuesExceedCache atomic.Bool  // large values are read past the block cache: see uncached.go
	hasFewValues      atomic.Bool  // new values may stay uncompressed: see compression.go

	pace    pace
	counts  counts
	listing atomic.Bool // listBlocks is running
	bulk    *bulkLoader // between AddSorted and EndSorted

	// These decide when disk space is freed: see reclaim.go.
	rewrite             blobRewrite
	reclaiming          atomic.Bool  // a full compaction is running
	lowSpace            atomic.Bool  // the disk has less than lowSpaceBytes free
	lacksSpaceForCopy   atomic.Bool  // it has less free than all versions take
	trimmedAtCompaction atomic.Int64 // Trimmed at the start of the last full compaction
	// Only Trim uses these.
	trimmedAtCheck int64    // Trimmed when reclaim last compared it with the size of the files
	stepsAtCheck   int64    // tombstoneSteps when reclaim last compared it with the size of the tables
	trimmer        *trimmer // nil: the last trim has reached its floor

	lifecycle              // its mutex guards these, too:
	state     kv.DiskState // of the last Commit
	trim      trimState    // of the last Trim
}

// Open opens the disk in a directory, or creates an empty one. It has the state of the last Commit that was flushed, by
// a Sync or by Pebble itself, before the process exited.
//
// Open verifies the store's metadata. No file changes until the first Commit, Trim, Sync or Successor, so a caller that
// rejects the state and closes the disk leaves the directory as it was.
func Open(o Options) (kv.Disk, error) {
	if err := linkedPebble().Store; err != nil { // or an intact store could seem corrupt, and be replaced
		return nil, &openError{o.Dir, err}
	}
	o.CacheBytes = orDefault(o.CacheBytes, cacheBytes)
	o.MemtableBytes = orDefault(o.MemtableBytes, memtableBytes)
	o.blockKeys = orDefault(o.blockKeys, blockKeys)
	o.recentBytesMax = orDefault(o.recentBytesMax, min(recentBytesMax, o.CacheBytes/16))
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.FS == nil {
		o.Dir = abspath.Of(o.Dir)
		o.SortDir = abspath.Of(o.SortDir)
		o.EvidenceDir = abspath.Of(o.EvidenceDir)
	}
	opener := open
	if o.EvidenceDir != "" {
		opener = openOrReplace
	}
	s, err := opener(o)
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("disk: %s is in use: %w", o.Dir, vfs.ErrLocked)
	}
	if err != nil {
		return nil, &openError{o.Dir, err}
	}
	return s, nil
}

func open(o Options) (*store, error) {
	f, err := openDataDir(o)
	if err != nil {
		return nil, err
	}
	return f.openCurrent()
}

// A memtable may take 1/memtableShare of the disk. All memtables can be flushed at once, which could otherwise fill a
// small disk without warning.
const memtableShare = 64

// diskUsage returns the size and the free space of the disk, or zeros if they are unknown. The directory must exist.
func (o *Options) diskUsage() (usage pebblevfs.DiskUsage, isKnown bool) {
	if o.FS != nil {
		return usage, false
	}
	usage, err := pebblevfs.Default.GetDiskUsage(o.Dir)
	return usage, err == nil && usage.TotalBytes > 0 // ramfs has no size
}

// limitMemtables keeps the memtables small on a small disk.
func (o *Options) limitMemtables() {
	if usage, isKnown := o.diskUsage(); isKnown {
		o.MemtableBytes = min(o.MemtableBytes, max(int64(usage.TotalBytes)/memtableShare, 1<<20))
	}
}

// pebbleCacheBytes is the size of Pebble's cache, to which Pebble also charges the memtables.
func (o *Options) pebbleCacheBytes() int64 {
	return orDefault(o.CacheBytes, cacheBytes) + memtablesMax*orDefault(o.MemtableBytes, memtableBytes)
}

func orDefault(n, otherwise int64) int64 {
	if n > 0 {
		return n
	}
	return otherwise
}

// openCurrent opens the store in use, or creates the first one. An error closes the directory.
func (f *dataDir) openCurrent() (*store, error) {
	if f.current != 0 {
		return f.openStore(f.current, true)
	}
	s, err := f.openStore(f.next(), false)
	if err != nil {
		return nil, err
	}
	if err := f.use(s.number); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (f *dataDir) openStore(number uint64, exists bool) (*store, error) {
	s := &store{dataDir: f, number: number, logger: f.Logger, lifecycle: newLifecycle(), pace: newPace()}
	f.add(s)
	s.refs = 1 // this call
	err := s.openPebble(exists)
	if s.db == nil {
		return nil, errors.Join(s.stopped(), err, f.onClose(number))
	}
	if err == nil {
		err = wrap(s.readState())
	}
	if stopped := s.release(); err != nil || stopped != nil {
		return nil, errors.Join(cmp.Or(err, stopped), s.Close())
	}
	return s, nil
}

func (s *store) openPebble(exists bool) (err error) {
	o, dir := s.options(), s.dataDir.store(s.number)
	o.FileCache = s.dataDir.sharedFileCache()
	defer s.opened.Store(true)
	if o.ErrorIfNotExists, o.ErrorIfExists = exists, !exists; exists {
		return s.openExisting(o)
	}
	s.diagnosis = s.dataDir.Dir + " is missing or empty"
	end := s.dataDir.timeWrite()
	err = s.dataDir.stage.MkdirAll(dir) // Pebble would not make its name durable
	end()
	if err == nil {
		err = s.openDB(dir, o)
	}
	return err
}

func (s *store) openDB(dir string, o *pebble.Options) (err error) {
	s.db, s.pins, err = pebblefmt.Open(dir, o, s.dataDir.Deterministic)
	return err
}

// startWriting applies the file operations that Open has staged. It must precede every write. An error stops the store.
func (s *store) startWriting() error {
	err := s.dataDir.commit()
	if err != nil {
		s.fail(err)
		return s.stopped()
	}
	return nil
}

// awaitWriting blocks a compaction until startWriting, or until the store has stopped. A compaction that pebble.Open
// waits for fails instead, and Pebble retries it afterwards.
func (s *store) awaitWriting(category pebblevfs.DiskWriteCategory) error {
	if !s.opened.Load() {
		return errOpening
	}
	select {
	case <-s.dataDir.writable:
	case <-s.failed:
	}
	if category == pebblefmt.RewriteCategory {
		return s.prepareRewrite()
	}
	return nil
}

// baseOptions returns the options that do not depend on a store. The self-test of Pebble uses them too.
func baseOptions(memtableBytes int64) *pebble.Options {
	p := &pebble.Options{
		Comparer:                    comparer,
		FormatMajorVersion:          pebblefmt.Format,
		DisableWAL:                  true, // the Raft log serves as the WAL
		MemTableSize:                uint64(memtableBytes),
		MemTableStopWritesThreshold: math.MaxInt32, // see pace.go
		L0CompactionThreshold:       sublevelsMin,
		L0StopWritesThreshold:       math.MaxInt32,             // as above
		MaxManifestFileSize:         max(memtableBytes, 1<<20), // Open reads all of it into memory
		CompactionConcurrencyRange:  func() (lower, upper int) { return 1, 2 },
	}
	for i := range p.Levels {
		// With the default threshold, values of a few KiB would be read and decompressed in pairs.
		p.Levels[i].BlockSize, p.Levels[i].BlockSizeThreshold = blockBytes, 25
		p.Levels[i].FilterPolicy = bloom.FilterPolicy(filterBits)
	}
	p.Levels[len(p.Levels)-1].FilterPolicy = pebble.NoFilterPolicy // Pebble skips the last level's filters
	// Each table of a flush has a blob file, which outlives it. With Pebble's size, there would be 600 for each GB. The
	// lower levels keep their sizes, which bound the disk space that a compaction needs.
	p.TargetFileSizes[0], p.TargetFileSizes[1] = max(memtableBytes/2, flushFileBytesMin), 4<<20
	return p
}

func (s *store) options() *pebble.Options {
	o := &s.dataDir.Options
	p := baseOptions(o.MemtableBytes)
	p.FS, p.Cache, p.Logger = s.pebbleFS(), s.dataDir.cache, logger{s}
	p.EventListener = &pebble.EventListener{
		BackgroundError: s.backgroundError,
		DataCorruption:  s.corruptionFound,
		FlushBegin:      s.pace.onFlushBegin,
		FlushEnd:        s.pace.onFlushEnd,
		CompactionEnd:   func(pebble.CompactionInfo) { s.pace.signal() },

		BlobFileRewriteBegin: s.rewrite.onBegin,
		BlobFileRewriteEnd:   s.onRewriteEnd,
	}
	p.Experimental.ValueSeparationPolicy = func() pebble.ValueSeparationPolicy {
		return pebble.ValueSeparationPolicy{
			Enabled: true, MinimumSize: blobValueBytesMin, MaxBlobReferenceDepth: s.blobDepthAllowed(),
			RewriteMinimumAge: cmp.Or(o.rewriteAge, rewriteAge), TargetGarbageRatio: s.garbageAllowed(),
		}
	}
	for i := range p.Levels {
		p.Levels[i].Compression = s.compression
	}
	if o.SortDir != "" {
		// A flush waits for two fsyncs per table.
		for i := range p.TargetFileSizes {
			p.TargetFileSizes[i] = o.MemtableBytes
		}
	}
	if o.Deterministic {
		p.DisableAutomaticCompactions, p.DisableTableStats = true, true
	}
	return p
}

// The keys of the DiskState and of Trim's progress.
var (
	stateKey = []byte{kindState, 0}
	trimKey  = []byte{kindTrim, 0}
)

const stateBytes = 6 * 8

func (s *store) readState() error {
	s.state = kv.DiskState{Current: 1, Compacted: -1}
	if err := s.readRecord(stateKey, func(b []byte) bool { return parseState(b, &s.state) }); err != nil {
		return err
	}
	if err := s.readRecord(trimKey, s.trim.parse); err != nil {
		return err
	}
	s.written.Store(s.state.Current)
	s.complete.Store(s.state.Current)
	s.resizeCache(s.db.Metrics())
	return s.readCounts()
}

// readRecord calls parse with the value of a key, if the key exists.
func (s *store) readRecord(key []byte, parse func([]byte) bool) error {
	b, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	defer closer.Close()
	if !parse(b) {
		return errKey(b)
	}
	return nil
}

func appendState(b []byte, s *kv.DiskState) []byte {
	for _, n := range []uint64{
		s.Index, s.Term, uint64(s.Current), uint64(s.Compacted), uint64(s.Keys), uint64(s.Bytes),
	} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

func parseState(b []byte, s *kv.DiskState) bool {
	if len(b) != stateBytes {
		return false
	}
	be := binary.BigEndian
	*s = kv.DiskState{
		Index: be.Uint64(b), Term: be.Uint64(b[8:]),
		Current: int64(be.Uint64(b[16:])), Compacted: int64(be.Uint64(b[24:])),
		Keys: int64(be.Uint64(b[32:])), Bytes: int64(be.Uint64(b[40:])),
	}
	return true
}

// State implements kv.Disk.
func (s *store) State() kv.DiskState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// Notes implements kv.Disk.
func (s *store) Notes(visit func(name string, value []byte) error) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.release()
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{kindNote, 0}, UpperBound: []byte{kindNote + 1, 0}})
	if err != nil {
		return wrap(err)
	}
	defer it.Close()
	for valid := it.First(); valid; valid = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return wrap(err)
		}
		name := it.Key()
		if err := visit(string(name[1:len(name)-1]), value); err != nil {
			return err
		}
	}
	return wrap(it.Error())
}

func appendNote(b []byte, name string) []byte { return append(append(append(b, kindNote), name...), 0) }

// Sync implements kv.Disk. It does not wait for a failing disk, on which Pebble would retry forever.
func (s *store) Sync() error {
	if err := s.acquire(); err != nil {
		return err
	}
	if s.dataDir.UnsafeNoFsync { // or each test's server would pause for 30 ms in the flush at its stop
		s.pace.throttle.suspend()
	}
	// Needed even without a write: after a failed fsync, only the staged MANIFEST makes what Open has read durable.
	if s.startWriting() == nil {
		//mutant:skip disk-sync-does-not-flush
		s.flush()
	}
	return s.release()
}

// Untouched implements kv.Disk.
func (s *store) Untouched() bool { return !s.dataDir.stage.Committed() }

// Successor implements kv.Disk.
func (s *store) Successor() (kv.Disk, error) {
	if err := s.startWriting(); err != nil {
		return nil, err
	}
	next, err := s.dataDir.openStore(s.dataDir.next(), false)
	if err != nil {
		return nil, wrap(err)
	}
	return next, nil
}

// Succeed implements kv.Disk.
func (s *store) Succeed() error {
	//mutant:skip disk-restore-switches-before-sync
	if err := s.Sync(); err != nil {
		return err
	}
	//mutant:skip disk-restore-does-not-switch
	if err := s.makeCurrent(false); err != nil {
		s.fail(err)
		return s.stopped()
	}
	return nil
}

// Close implements kv.Disk.
func (s *store) Close() error {
	s.closeBulk()
	s.fail(errClosed)
	<-s.closed
	return wrap(s.dataDir.onClose(s.number))
}

// backgroundError is called by Pebble, which then retries the operation immediately.
func (s *store) backgroundError(err error) {
	if errors.Is(err, errOpening) {
		return
	}
	if s.stopped() != nil && s.dataDir.hasRealClock() {
		time.Sleep(10 * time.Millisecond) // avoids a busy loop until the last reader is done and Pebble is closed
	}
	s.fail(err)
}

// corruptionFound is called by Pebble, whose default would put a stack trace into the error.
func (s *store) corruptionFound(c pebble.DataCorruptionInfo) {
	s.fail(&corruptionError{c.Path, firstLine{c.Details}.Error()})
}

// logger implements pebble.Logger.
type logger struct{ s *store }

// Infof implements pebble.Logger. It discards Pebble's routine messages.
func (l logger) Infof(string, ...any) {}

// Errorf implements pebble.Logger.
func (l logger) Errorf(format string, args ...any) {
	l.s.logger.Warn(fmt.Sprintf("store: "+format, args...))
}

// Fatalf implements pebble.Logger.
func (l logger) Fatalf(format string, args ...any) { l.s.fail(fmt.Errorf(format, args...)) }
