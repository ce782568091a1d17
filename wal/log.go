package wal

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/must"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/wire"
)

// Options of a log. The zero value is good.
type Options struct {
	// SegmentBytes is the size of a segment, a multiple of 4096; 16 MiB if zero.
	SegmentBytes int64
	// SparesMax is how many segments are kept ready at most, including the next one; 6 if zero. When the log
	// starts later, several segments can go at once, and all of them are needed again soon. The fewer are kept,
	// the more zeros are written.
	SparesMax int
	// BytesMax is a budget for the log's files; none if zero. It holds, roughly, while the live entries take less than
	// three quarters of it, and is never less than eight segments. A small budget lowers the two defaults above.
	BytesMax int64
	// ID identifies the log: one that was written under another ID is rejected.
	ID uint64
	// Written, if it is set, is called between the write of a batch, or of moved entries, and its sync. The log is
	// locked then.
	Written func()
	// Took, if it is set, is called with how long the write of a batch, or of moved entries, took, and then its
	// sync. The log is locked then.
	Took func(write, sync time.Duration)
	// Recovering, if it is set, is called by Open: so many bytes of the log's files are read, of so many.
	Recovering func(done, total int64)

	// Summary, if set, names a file outside the log's directory that repeats all terms, votes and entry positions.
	// With it Open also detects the loss of the log's end, and Salvage knows what a corrupt log had.
	Summary string
	// Corrupt, if it is set, is called once for each corrupt file that the open log finds. The log then continues, and
	// repairs the file: see Evacuating. It must not call the log.
	Corrupt func(error)
	// Evidence, if it is set, is the name under which the last corrupt segment is kept after that.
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

// Recovered is a group as the log has it.
type Recovered struct {
	Group      raft.GroupID
	HardState  raft.HardState
	FirstIndex raft.Index // 1 unless the log's prefix was compacted
	BaseTerm   raft.Term  // of the entry before FirstIndex; 0 if there is none
	LastIndex  raft.Index // FirstIndex-1 if there are no entries
	Terms      []raft.TermRun

	Configurations []raft.Index // where configurations are, ascending
}

// Stats describes the log, and counts since Open.
type Stats struct {
	Segments int    // files, the prepared one and spares included
	Bytes    int64  // that they take on disk
	Live     int64  // bytes of them that entries occupy, of all groups together
	Recycled uint64 // segments of which nothing was alive, kept to be used again
	Removed  uint64 // segments of which nothing was alive, and there were enough spares
	Appends  uint64 // batches written, those of moved entries included
	Written  uint64 // bytes, with headers and padding
	Moved    uint64 // bytes of them that were moved, so that segments could be given back
	Syncs    uint64
}

// Log is the durable log of all groups of a host. Its methods may be called by several goroutines at once, but one at a
// time appends for a group.
//
// Locks are taken in the order preparing, writing, rotation, mu.
type Log struct {
	logDir
	options  Options
	firstSeq uint64 // of the oldest segment at Open: spans count from it

	appended atomic.Int64 // bytes of the frames of Append: see mayMove
	position atomic.Uint64

	preparing     sync.Mutex // held by Prepare; guards what follows
	prepareErr    error      // of the last try
	prepareFailed uint64     // Stats.Written then
	moveMark      uint64     // Stats.Written when entries were last moved, or need not be
	leastDebt     int64      // see mayMove
	lacks         int64      // the size of the segment that moving waits for: see hasRoom

	writing     sync.Mutex // held by Append; guards what follows
	buf         []byte     // the frame that is being made; reused
	staged      []staged   // what the frame does to the index; reused
	seed        uint32
	tail        *segment // replaced under rotation too
	offset      int64    // where the next frame goes
	lsn         uint64   // of the next frame
	recovered   uint64   // see RecoveredPosition; constant
	crc         uint32   // of the last frame
	meanFrame   int64    // bytes of the latest frames: a moving average
	unconfirmed bool     // nothing on disk says that the last frame with records is durable
	summary     summaryWriter

	rotation sync.Mutex // guards what follows
	next     *segment   // prepared; nil if there is none
	spares   []spare    // to become next

	mu       sync.RWMutex // guards what follows, and the durable part of every group
	groups   map[raft.GroupID]*group
	order    []*group   // the same, ascending
	segments []*segment // in use, by seq
	live     int64      // bytes of all records of entries that are in the index
	stats    Stats
	err      error // why the log has stopped

	lastCorrupt uint64  // the newest corrupt segment; see evacuate.go
	unreadable  []Range // live entries in the oldest segment
}

// bufBytesKept is the largest buffer that is kept from one batch to the next.
const bufBytesKept = 16 << 20

// Groups returns what is in the log, ascending by group. The caller owns it.
func (l *Log) Groups() []Recovered {
	l.mu.RLock()
	defer l.mu.RUnlock()
	rs := make([]Recovered, len(l.order))
	for i, g := range l.order {
		rs[i] = g.describe()
	}
	return rs
}

// Group returns what is in the log of one group. That is Recovered{} if there is nothing. The caller owns it.
func (l *Log) Group(id raft.GroupID) Recovered {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if g := l.groups[id]; g != nil {
		return g.describe()
	}
	return Recovered{}
}

// Append makes a batch durable with one write and one sync, and returns when it is. If it fails nothing is known of
// the batch, and every later call fails. What is in the log already is not written again; a batch of nothing new does
// no I/O. The log does not keep batch or what is in it.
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
	l.publish(at)
	l.position.Store(l.lsn - 1)
	err = l.summarize(l.staged, false)
	clear(l.staged) // lets go of the caller's entries
	if err != nil {
		return l.fail(err)
	}
	return nil
}

// Remove forgets a group durably, with all that the log has of it: entries, term and vote. After that the group is like
// one that never was. Nobody may append for the group meanwhile. A failure is one of Append.
func (l *Log) Remove(id raft.GroupID) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.failure(); err != nil {
		return err
	}
	g := l.groups[id]
	if g == nil || g.isNothing() {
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

// writeFrame writes and syncs the frame in buf, and returns where it is.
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

// put writes and syncs the log's next frame, whose payload stands in b after its header's reserved space, and returns
// b, padded.
func (l *Log) put(s *segment, at int64, b []byte, records uint32) ([]byte, error) {
	b = l.seal(s, b, records)
	if err := l.clearAhead(s, at, int64(len(b))); err != nil {
		return b, err
	}
	var times [3]time.Time
	l.clock(&times[0])
	if _, err := s.file.WriteAt(b, at); err != nil {
		return b, err
	}
	l.clock(&times[1])
	if l.options.Written != nil {
		l.options.Written()
	}
	//mutant:skip wal-frame-not-synced
	//mutant:false wal-sync-error-ignored
	if err := s.file.Sync(); err != nil {
		return b, err
	}
	if l.clock(&times[2]); l.options.Took != nil {
		l.options.Took(times[1].Sub(times[0]), times[2].Sub(times[1]))
	}
	l.mu.Lock()
	s.end = at + int64(len(b))
	l.stats.Syncs++
	l.stats.Written += uint64(len(b))
	l.mu.Unlock()
	return b, nil
}

// clock looks at the clock if anybody wants to know.
func (l *Log) clock(t *time.Time) {
	if l.options.Took != nil {
		*t = time.Now()
	}
}

// seal makes b, in which a payload stands after the header's reserved space, the log's next frame: whole blocks for
// segment s.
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
}

// Vouch confirms durability: it records on disk that the last frame is durable, unless something there says so already.
// The next Append would record it too; so call it when the log has been idle for some seconds. Until then recovery
// cannot distinguish corruption to the last frame from an interrupted write. It costs a write and a sync.
func (l *Log) Vouch() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.failure(); err != nil {
		return err
	}
	return l.confirmDurable()
}

// confirmDurable writes a frame of no records. Its syncedLSN is what matters.
func (l *Log) confirmDurable() error {
	if !l.unconfirmed {
		return nil
	}
	l.buf = nil // the log is idle, and a burst should not hold its memory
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

// GroupBytes returns how many bytes of the log a group's entries occupy, from its first one on. A record counts until
// none of its entries is left.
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

// Stats returns the counts so far. While a segment is being started those that wait for their turn are not counted.
func (l *Log) Stats() Stats {
	// This must not wait. A segment is started under the lock, which takes for ever on a stuck disk, and that is
	// when people ask.
	ready := l.rotation.TryLock()
	if ready {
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
	if !ready {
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

// Close notes that the log is durable and closes its files. Later calls fail with ErrClosed. What Append has
// acknowledged is durable with or without it.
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
			err = l.sealSummary()
		}
	}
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

// fail stops the log for good and returns the error of all later calls. After a failed write or sync the kernel may
// have dropped what was written and report success the next time, so trying again would acknowledge what is not there.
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

// Open recovers the log in dir, or makes an empty one. It takes no lock: the caller ensures that a directory has one
// log. It fails with an error that wraps ErrCorrupt if bytes are corrupt that were durable, and with one that wraps
// ErrUnsupported if a newer version wrote them; nothing is changed then.
func Open(fs vfs.FS, dir string, o Options) (*Log, error) { return open(fs, dir, o, 0) }

// open is Open. A new log starts after the given Position.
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
