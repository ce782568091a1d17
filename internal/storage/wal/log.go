package wal

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Options configures a Log. The zero value is valid.
type Options struct {
	// SegmentBytes is the size of a segment, a multiple of 4096; 16 MiB if zero.
	SegmentBytes int64
	// SparesMax is the maximum number of segments kept for reuse, including the next one; 6 if zero. A compaction can
	// free several segments at once, all of which are soon needed again. Fewer spares mean more zero-filling.
	SparesMax int
	// BytesMax is a size budget for the log's files; none if zero. It is roughly met while the live entries take less
	// than three quarters of it, and always allows eight segments. A small budget lowers the two defaults above.
	BytesMax int64
	// ID identifies the log: one that was written under another ID is rejected.
	ID uint64
	// Written, if it is set, is called after a batch or a frame of moved entries is written, before it is synced. It is
	// called with the log locked.
	Written func()
	// Took, if it is set, is called with the write and sync latency of each batch or frame of moved entries. It is
	// called with the log locked.
	Took func(write, sync time.Duration)
	// Recovering, if it is set, receives Open's progress: the bytes read so far, and the total size of the log's files.
	Recovering func(done, total int64)

	// Summary, if set, names a file outside the log's directory that repeats all terms, votes and entry positions.
	// With it Open also detects the loss of the log's end, and Salvage knows what a corrupt log had.
	Summary string
	// OwnDisk says that the log's directory is on another disk than Summary. Only a batch that changes a term, a vote
	// or a configuration then waits for that file: see Log.SyncSummary.
	OwnDisk bool
	// Corrupt, if it is set, is called once for each corrupt file that the open log finds. The log then continues, and
	// repairs the file: see Evacuating. It must not call the log.
	Corrupt func(error)
	// Evidence, if it is set, is the path to which a corrupt segment is moved after the repair. Only the last one is
	// kept.
	Evidence string
}

func (o *Options) validate() error {
	o.fitBudget()
	if o.SegmentBytes == 0 {
		o.SegmentBytes = segmentBytesDefault
	}
	if o.SegmentBytes < segmentBytesMin || o.SegmentBytes > segmentBytesMax || o.SegmentBytes%blockBytes != 0 {
		return fmt.Errorf("wal: SegmentBytes is %d: it must be a multiple of %d from %d to %d",
			o.SegmentBytes, blockBytes, segmentBytesMin, segmentBytesMax)
	}
	if o.SparesMax == 0 {
		o.SparesMax = sparesMaxDefault
	}
	if o.SparesMax < 1 {
		return fmt.Errorf("wal: SparesMax is %d: it must be 1 or more", o.SparesMax)
	}
	return nil
}

// Recovered is a group's durable state in the log.
type Recovered struct {
	Group      raft.GroupID
	HardState  raft.HardState
	FirstIndex raft.Index // 1 unless the log's prefix was compacted
	BaseTerm   raft.Term  // of the entry before FirstIndex; 0 if there is none
	LastIndex  raft.Index // FirstIndex-1 if there are no entries
	Terms      []raft.TermRun

	Configurations []raft.Index // indexes of the configuration entries, ascending
}

// Stats describes the log. Its counters start at Open.
type Stats struct {
	Segments int    // files, including the prepared segment and spares
	Bytes    int64  // total size of those files
	Live     int64  // bytes occupied by the live entries of all groups
	Recycled uint64 // dead segments kept for reuse
	Removed  uint64 // dead segments deleted instead of being recycled
	Appends  uint64 // batches written, including those of moved entries
	Written  uint64 // bytes, with headers and padding
	Moved    uint64 // the part of Written that moved entries to free segments
	Syncs    uint64
}

// Log is the durable log of all groups of a host. It is safe for concurrent use, but appends for one group must not be
// concurrent.
//
// Locks are taken in the order preparing, writing, external.mu or rotation, mu.
type Log struct {
	logDir
	options  Options
	firstSeq uint64 // seq of the oldest segment at Open; spans are relative to it

	appended atomic.Int64  // frame bytes written by Append: see mayMove
	position atomic.Uint64 // changes together with the index, under mu
	meanSync atomic.Int64  // see noteSync
	external externalSummary

	preparing     sync.Mutex // held by Prepare; guards the following fields
	prepareErr    error      // error of the last attempt
	prepareFailed uint64     // Stats.Written at that time
	moveMark      uint64     // Stats.Written when move last completed
	minDebt       int64      // see mayMove
	sizeNeeded    int64      // size of the segment that moving waits for: see hasSpace

	writing     ioMutex  // held by Append; guards the following fields
	buf         []byte   // the frame being built; reused
	staged      []staged // the frame's index updates; reused
	seed        uint32
	tail        *segment // replacing it also requires rotation
	offset      int64    // where the next frame goes
	lsn         uint64   // of the next frame
	recovered   uint64   // see RecoveredPosition; constant
	crc         uint32   // of the last frame
	meanFrame   int64    // moving average of the frame size in bytes
	unconfirmed bool     // no later write confirms that the last non-empty frame is durable
	summary     summaryWriter

	rotation ioMutex  // guards the following fields
	next     *segment // prepared; nil if there is none
	spares   []spare  // to become next

	mu       sync.RWMutex // guards the following fields, and the durable state of every group
	groups   map[raft.GroupID]*group
	order    []*group   // the groups, ascending by ID
	segments []*segment // in use, by seq
	live     int64      // total size of the indexed entries records
	stats    Stats
	err      error // why the log has stopped

	lastCorrupt uint64  // the newest corrupt segment; see evacuate.go
	unreadable  []Range // live entries in the oldest segment that cannot be read
}

// bufBytesKept is the largest buffer that is kept from one batch to the next.
const bufBytesKept = 16 << 20

// Groups returns the state of all groups, ascending by ID. The caller owns the result.
func (l *Log) Groups() []Recovered {
	l.mu.RLock()
	defer l.mu.RUnlock()
	rs := make([]Recovered, len(l.order))
	for i, g := range l.order {
		rs[i] = g.describe()
	}
	return rs
}

// Group returns the state of one group, or Recovered{} if the log does not have it. The caller owns the result.
func (l *Log) Group(id raft.GroupID) Recovered {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if g := l.groups[id]; g != nil {
		return g.describe()
	}
	return Recovered{}
}

// Append makes a batch durable with one write and one sync before it returns. If it fails, the batch may or may not be
// durable, and every later call fails. State that is already in the log is not written again; a batch with nothing new
// does no I/O. The log does not retain batch or its contents.
func (l *Log) Append(batch []Save) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.failure(); err != nil {
		return err
	}
	records := l.encode(batch)
	if records == 0 {
		return nil
	}
	l.appended.Add(roundUp(int64(len(l.buf))))
	return l.commit(records)
}

// commit makes the frame in buf durable, and then adds it to the index.
func (l *Log) commit(records uint32) error {
	at, err := l.writeFrame(records)
	if err != nil {
		return l.fail(err)
	}
	//mutant:skip wal-idle-tail-not-sealed
	l.unconfirmed = true
	//mutant:later wal-summary-one-batch-behind
	l.publish(at)
	err = l.summarize(l.staged, false)
	clear(l.staged) // do not retain the caller's entries
	if err != nil {
		return l.fail(err)
	}
	return nil
}

// Remove durably deletes a group's entries, term and vote, as if the group had never existed. It must not run
// concurrently with an append for the group. A failure stops the log, as in Append.
func (l *Log) Remove(id raft.GroupID) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.failure(); err != nil {
		return err
	}
	g := l.groups[id]
	if g == nil || g.isEmpty() {
		return nil
	}
	l.resetBuf()
	l.buf = wire.AppendRemovedRecord(l.buf, id)
	l.staged = append(l.staged[:0], staged{group: g, record: wire.Record{Kind: wire.RecordRemoved}})
	return l.commit(1)
}

func (l *Log) resetBuf() {
	if cap(l.buf) < frameHeaderBytes || cap(l.buf) > bufBytesKept {
		l.buf = make([]byte, 0, 16*blockBytes)
	}
	l.buf = l.buf[:frameHeaderBytes]
}

// writeFrame writes and syncs the frame in buf, and returns its offset.
func (l *Log) writeFrame(records uint32) (at int64, err error) {
	size := roundUp(int64(len(l.buf)))
	if l.offset+size > l.tail.size {
		if err := l.rotate(size); err != nil {
			return 0, err
		}
	}
	at = l.offset
	if l.buf, err = l.put(l.tail, at, l.buf, records); err != nil {
		return 0, err
	}
	l.offset += size
	l.mu.Lock()
	l.stats.Appends++
	l.mu.Unlock()
	return at, nil
}

// put writes and syncs the log's next frame, and returns b with padding. b holds space for the header, then the
// payload.
func (l *Log) put(s *segment, at int64, b []byte, records uint32) ([]byte, error) {
	b = l.seal(s, b, records)
	if err := l.zeroAhead(s, at, int64(len(b))); err != nil {
		return b, err
	}
	var times [3]time.Time
	l.readClock(&times[0])
	if _, err := s.file.WriteAt(b, at); err != nil {
		return b, err
	}
	l.readClock(&times[1])
	if l.options.Written != nil {
		l.options.Written()
	}
	//mutant:skip wal-frame-not-synced
	//mutant:false wal-sync-error-ignored
	if err := s.file.Sync(); err != nil {
		return b, err
	}
	if l.readClock(&times[2]); l.options.Took != nil {
		l.options.Took(times[1].Sub(times[0]), times[2].Sub(times[1]))
		l.noteSync(times[2].Sub(times[1]))
	}
	l.mu.Lock()
	s.end = at + int64(len(b))
	l.stats.Syncs++
	l.stats.Written += uint64(len(b))
	l.mu.Unlock()
	return b, nil
}

// readClock sets *t to the current time, but only if Options.Took needs it.
func (l *Log) readClock(t *time.Time) {
	if l.options.Took != nil {
		*t = time.Now()
	}
}

// seal turns b into the log's next frame for segment s: it fills in the reserved header and pads b to whole blocks.
func (l *Log) seal(s *segment, b []byte, records uint32) []byte {
	f := frame{
		payload: len(b) - frameHeaderBytes, records: records, prevCRC: l.crc, seq: s.seq, lsn: l.lsn,
		syncedLSN: l.lsn,
	}
	size := f.bytes()
	if size > frameBytesMax {
		must.Be(false, "a frame has at most %d bytes: %d", frameBytesMax, size)
	}
	f.seal(b, l.seed)
	l.lsn, l.crc = f.lsn+1, f.crc
	return appendZeroes(b, int(size)-len(b))
}

var zeroBlock [blockBytes]byte

// appendZeroes appends less than a block of zeros.
func appendZeroes(b []byte, n int) []byte { return append(b, zeroBlock[:n]...) }

// publish makes the index refer to the frame at offset at, which is durable now.
func (l *Log) publish(at int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.staged {
		s := &l.staged[i]
		s.span.segment = uint32(l.tail.seq - l.firstSeq)
		s.span.offset += uint32(at)
		l.apply(s.group, &s.record, s.span)
	}
	l.position.Store(l.lsn - 1)
}

// Vouch confirms durability: it records on disk that the last frame is durable, unless that is already recorded. The
// next Append would record it too, so call Vouch when the log has been idle for a few seconds. Until then, recovery
// cannot distinguish corruption of the last frame from an interrupted write. It costs a write and a sync.
func (l *Log) Vouch() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.failure(); err != nil {
		return err
	}
	return l.confirmDurable()
}

// confirmDurable writes an empty frame, whose syncedLSN confirms the previous one.
func (l *Log) confirmDurable() error {
	if !l.unconfirmed {
		return nil
	}
	l.buf = nil // the log is idle, so free the buffer that a burst has grown
	l.resetBuf()
	if _, err := l.writeFrame(0); err != nil {
		return l.fail(err)
	}
	if err := l.summarize(nil, true); err != nil {
		return l.fail(err)
	}
	l.unconfirmed = false
	return nil
}

// GroupBytes returns how many bytes of the log a group's live entries occupy. A record counts in full until none of its
// entries is live.
func (l *Log) GroupBytes(id raft.GroupID) int64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if g := l.groups[id]; g != nil {
		return g.bytes
	}
	return 0
}

// Live returns Stats.Live.
func (l *Log) Live() int64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.live
}

// Stats returns the current statistics. During a rotation, the prepared segment and the spares are not counted.
func (l *Log) Stats() Stats {
	// This must not block. A rotation holds the lock indefinitely on a stuck disk, which is just when operators need
	// the statistics.
	locked := l.rotation.TryLock()
	if locked {
		defer l.rotation.Unlock()
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	st := l.stats
	st.Live = l.live
	for _, s := range l.segments {
		st.Segments++
		st.Bytes += s.size
	}
	if !locked {
		return st
	}
	if l.next != nil {
		st.Segments++
		st.Bytes += l.next.size
	}
	for _, s := range l.spares {
		st.Segments++
		st.Bytes += s.size
	}
	return st
}

// Close confirms that the log is durable and closes its files. Later calls fail with ErrClosed. Acknowledged appends
// are durable even without Close.
func (l *Log) Close() error {
	l.preparing.Lock()
	defer l.preparing.Unlock()
	l.writing.Lock()
	defer l.writing.Unlock()
	l.rotation.Lock()
	next, spares := l.next, l.spares
	l.next, l.spares = nil, nil
	l.rotation.Unlock()
	var err error
	if l.failure() == nil {
		if err = l.confirmDurable(); err == nil {
			err = l.summary.seal()
		}
	}
	//mutant:earlier wal-external-summary-sealed-early
	err = cmp.Or(err, l.external.shutdown(err == nil && l.failure() == nil))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err = ErrClosed
	files := make([]vfs.File, 0, len(l.segments)+1+len(spares))
	for _, s := range l.segments {
		files = append(files, s.file)
	}
	if next != nil {
		files = append(files, next.file)
	}
	for _, s := range spares {
		files = append(files, s.file)
	}
	if l.summary.file != nil {
		files = append(files, l.summary.file)
	}
	for _, f := range files {
		if errClose := f.Close(); err == nil && errClose != nil {
			err = fmt.Errorf("wal: %w", errClose)
		}
	}
	return err
}

// fail stops the log permanently and returns the error for all later calls. After a failed write or sync, the kernel
// may drop the data and report success the next time, so a retry could acknowledge data that is not on disk.
func (l *Log) fail(cause error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = fmt.Errorf("wal: %w: %w", ErrFailed, cause)
	}
	return l.err
}

func (l *Log) failure() error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.err
}

// Open recovers the log in dir, or creates an empty one. It takes no lock: the caller must ensure exclusive use of the
// directory. The error wraps ErrCorrupt if durable data is corrupt, and ErrUnsupported if a newer version wrote it. In
// both cases nothing on disk is changed.
func Open(fs vfs.FS, dir string, o Options) (*Log, error) { return open(fs, dir, o, 0) }

// open implements Open. A new log starts after the given Position.
func open(fs vfs.FS, dir string, o Options, position uint64) (*Log, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	l := newLog(fs, dir, o)
	if err := fs.MkdirAll(dir); err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}
	r := recovery{log: l, lsn: position}
	if err := r.run(); err != nil {
		r.closeFiles()
		return nil, err
	}
	return l, nil
}

func newLog(fs vfs.FS, dir string, o Options) *Log {
	return &Log{
		logDir:   logDir{fs: fs, dir: dir, id: o.ID},
		options:  o,
		seed:     logSeed(o.ID),
		groups:   make(map[raft.GroupID]*group),
		firstSeq: 1,
	}
}
