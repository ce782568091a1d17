package audit

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/server/serverlog"
)

// Config sets the location and the size limit of the log.
type Config struct {
	// File is the log's path, or - for standard output. Rotated files have a numeric suffix, as in audit.log.1; the
	// highest is the oldest.
	File string
	// Bytes limits the total size of the files; at least BytesMin.
	Bytes int64
	// Member is the member ID, which is in every line.
	Member string
	// CheckSpace is the optional free space check. It returns an error if that many bytes must not be written now.
	CheckSpace func(bytes int64) error
	// Logger logs failed writes.
	Logger *slog.Logger
}

const (
	// queueBytesMax bounds the buffered lines. Further lines are dropped and counted.
	queueBytesMax = 4 << 20
	// flushInterval is how long lines are batched. One write per line would cost as much as the call itself.
	flushInterval = 100 * time.Millisecond
	// retryInterval is the delay after a failed write.
	retryInterval = time.Second
	// closeTimeout bounds how long Close waits for the last lines. A pipe that nobody reads would block it forever.
	closeTimeout = time.Second
)

// Log is an audit log. It is safe for concurrent use.
type Log struct {
	config Config
	files  *files // owned by run
	// dropped counts the lines lost to a closed pipe that no line has reported yet. It is owned by run.
	dropped int64
	// isStale is whether a failed reopen has been logged, and none has succeeded since. It is owned by run.
	isStale bool

	wake     chan struct{} // signaled by the first line in an empty queue
	halfFull chan struct{} // signaled when the queue is half full
	hangup   chan struct{} // signaled to reopen the file without waiting for a line
	closing  chan struct{}
	done     chan struct{}
	once     sync.Once

	written, missing atomic.Int64 // lines since Open

	mu     sync.Mutex
	queue  []byte // complete lines
	lines  int64  // number of lines in queue
	lost   int64  // number of later lines that did not fit
	closed bool   // run accepts no more lines
}

// Open opens the log. An error says why it cannot be written.
func Open(config Config) (*Log, error) {
	f, err := openFiles(config.File, config.Bytes, config.CheckSpace)
	if err != nil {
		return nil, err
	}
	l := &Log{
		config: config, files: f, wake: make(chan struct{}, 1), halfFull: make(chan struct{}, 1),
		hangup: make(chan struct{}, 1), closing: make(chan struct{}), done: make(chan struct{}),
	}
	go l.run()
	return l, nil
}

// Add logs an entry. It does not block.
func (l *Log) Add(e *Entry) {
	var space [512]byte
	line, rest := e.appendLine(space[:0], l.config.Member, 0, e.Operations)
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.queue)
	if l.closed || l.lost > 0 || before+len(line) > queueBytesMax {
		l.lost++ // even if this line would fit, so that the dropped lines form a single gap
		l.missing.Add(1)
		return
	}
	l.queue = append(l.queue, line...)
	l.lines++
	// Continuation lines may exceed queueBytesMax, or a client could pad a transaction until its last writes go
	// missing. A rejected call had no effect and gets none: anybody can send one.
	for part := int64(1); len(rest) > 0 && e.Outcome != Refused && len(l.queue)-before < entryBytesMax; part++ {
		l.queue, rest = e.appendLine(l.queue, l.config.Member, part, rest)
		l.lines++
	}
	if before == 0 {
		notify(l.wake)
	}
	if before < queueBytesMax/2 && len(l.queue) >= queueBytesMax/2 {
		notify(l.halfFull)
	}
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Lines returns the number of lines written and dropped since Open.
func (l *Log) Lines() (written, missing int64) { return l.written.Load(), l.missing.Load() }

// Close flushes and closes the log. Later entries are dropped.
func (l *Log) Close() {
	l.once.Do(func() { close(l.closing) })
	select {
	case <-l.done:
	case <-time.After(closeTimeout):
		l.config.Logger.Warn("the last lines of the audit log are not written yet", "file", l.config.File)
	}
}

// run flushes the queue until Close.
func (l *Log) run() {
	defer close(l.done)
	defer l.files.close()
	defer serverlog.OnReopen(func() { notify(l.hangup) })()
	var batch []byte
	for open := true; open; {
		select {
		case <-l.wake:
			open = l.wait(flushInterval)
		case <-l.hangup:
			l.files.follow()
		case <-l.closing:
			open = false
		}
		var lines int64
		batch, lines = l.take(batch[:0], !open)
		if len(batch) > 0 { // an empty write would reset dropped
			l.write(batch, lines)
		}
		l.logFailedReopen()
		if cap(batch) > 2*queueBytesMax { // do not retain the memory of one large entry forever
			batch = nil
		}
	}
}

func (l *Log) logFailedReopen() {
	err := l.files.reopenErr
	if err != nil && !l.isStale {
		l.config.Logger.Error("failed to reopen the audit log; retrying until this user can write to the path",
			"file", l.config.File, "error", err)
	}
	l.isStale = err != nil
}

// wait returns after d, or earlier if the queue is half full. It returns false after Close.
func (l *Log) wait(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-l.halfFull:
	case <-l.closing:
		return false
	}
	return true
}

// take returns the queued lines, and reuses empty as the new queue.
func (l *Log) take(empty []byte, last bool) (batch []byte, lines int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	batch, lines = l.queue, l.lines
	if l.lost > 0 {
		batch = appendMissing(batch, time.Now(), l.config.Member, l.lost)
	}
	l.queue, l.lines, l.lost, l.closed = empty, 0, 0, last
	return batch, lines
}

// write writes complete lines. While the disk is full it retries, and the queue fills up.
func (l *Log) write(batch []byte, lines int64) {
	if l.dropped > 0 {
		batch = append(appendMissing(nil, time.Now(), l.config.Member, l.dropped), batch...)
	}
	for failed := false; len(batch) > 0; {
		n, err := l.files.write(batch)
		batch = batch[n:]
		switch {
		case err == nil:
			if failed && len(batch) == 0 {
				l.config.Logger.Info("audit log writes resumed", "file", l.config.File)
			}
			continue
		case oserr.Is(err, syscall.EPIPE): // the reader may never return, so do not retry
			if l.dropped == 0 {
				l.config.Logger.Warn("failed to write the audit log; its lines are dropped until the pipe has a reader",
					"file", l.config.File, "error", err)
			}
			l.dropped += l.giveUp(batch, lines)
			return
		case !failed:
			failed = true
			l.config.Logger.Warn("failed to write the audit log; requests are still served, and lines are dropped "+
				"once the buffer is full", "file", l.config.File, "error", err)
		}
		select {
		case <-time.After(retryInterval):
		case <-l.closing:
			l.config.Logger.Error("failed to flush the audit log", "file", l.config.File,
				"missing", l.giveUp(batch, lines), "error", err)
			return
		}
	}
	l.dropped = 0
	l.written.Add(lines)
}

// giveUp counts the unwritten lines of a batch as missing, and returns their number.
func (l *Log) giveUp(rest []byte, lines int64) int64 {
	left := min(countLines(rest), lines) // lines does not count the line that reports dropped ones
	l.missing.Add(left)
	l.written.Add(lines - left)
	return left
}
