package audit

import (
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Config says where the log is, and how large it gets.
type Config struct {
	// File is where the log is written: a file, or - for the standard output. Older files have a number after their
	// name, as in audit.log.1; the highest is the oldest.
	File string
	// Bytes is what all the files may take together; at least BytesMin.
	Bytes int64
	// Member is the server's id. It is in every line.
	Member string
	// Room is the free space check. It returns why that many bytes must not be written now, or nil. It may be nil.
	Room func(bytes int64) error
	// Logger receives the failures to write the log.
	Logger *slog.Logger
}

const (
	// queueBytesMax is how much waits to be written. Later lines are counted.
	queueBytesMax = 4 << 20
	// writeEvery is how long lines are gathered. A write for each of them would cost as much as a call does.
	writeEvery = 100 * time.Millisecond
	// againAfter is the pause after a failed write.
	againAfter = time.Second
	// closeTimeout is how long Close waits for the last lines, as a pipe that nobody reads would hold it up for ever.
	closeTimeout = time.Second
)

// Log is an audit log. It is safe for concurrent use.
type Log struct {
	config Config
	files  *files // owned by run
	// dropped counts the lines that a closed pipe did not take, until a line reports them. It is owned by run.
	dropped int64

	wake    chan struct{} // gets a token with the first line in an empty queue
	half    chan struct{} // gets a token when the queue is half full
	closing chan struct{}
	ended   chan struct{}
	once    sync.Once

	written, missing atomic.Int64 // lines, since the start

	mu    sync.Mutex
	queue []byte // whole lines
	lines int64  // how many are in it
	lost  int64  // how many came after them, and did not fit
	over  bool   // run takes no more
}

// Open opens the log. An error says why it cannot be written.
func Open(config Config) (*Log, error) {
	f, err := openFiles(config.File, config.Bytes, config.Room)
	if err != nil {
		return nil, err
	}
	l := &Log{
		config: config, files: f, wake: make(chan struct{}, 1), half: make(chan struct{}, 1),
		closing: make(chan struct{}), ended: make(chan struct{}),
	}
	go l.run()
	return l, nil
}

// Add logs an entry. It waits for nothing.
func (l *Log) Add(e *Entry) {
	var space [512]byte
	line, rest := e.appendLine(space[:0], l.config.Member, 0, e.Operations)
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.queue)
	if l.over || l.lost > 0 || before+len(line) > queueBytesMax {
		l.lost++ // also if this line would fit: the missing ones are counted in one place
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
		notify(l.half)
	}
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Lines returns how many lines were written since the start, and how many are missing.
func (l *Log) Lines() (written, missing int64) { return l.written.Load(), l.missing.Load() }

// Close writes what is left, and ends the log. Entries that come later are missing.
func (l *Log) Close() {
	l.once.Do(func() { close(l.closing) })
	select {
	case <-l.ended:
	case <-time.After(closeTimeout):
		l.config.Logger.Warn("the last lines of the audit log are not written yet", "file", l.config.File)
	}
}

// run writes the queue until Close.
func (l *Log) run() {
	defer close(l.ended)
	defer l.files.close()
	var batch []byte
	for open := true; open; {
		select {
		case <-l.wake:
			open = l.wait(writeEvery)
		case <-l.closing:
			open = false
		}
		var lines int64
		batch, lines = l.take(batch[:0], !open)
		l.write(batch, lines)
		if cap(batch) > 2*queueBytesMax { // one large entry must not keep its memory for ever
			batch = nil
		}
	}
}

// wait returns after the time, or earlier if the queue is half full. It returns false after Close.
func (l *Log) wait(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-l.half:
	case <-l.closing:
		return false
	}
	return true
}

// take returns what is in the queue, and reuses the memory of the batch as the new queue.
func (l *Log) take(empty []byte, last bool) (batch []byte, lines int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	batch, lines = l.queue, l.lines
	if l.lost > 0 {
		batch = appendMissing(batch, time.Now(), l.config.Member, l.lost)
	}
	l.queue, l.lines, l.lost, l.over = empty, 0, 0, last
	return batch, lines
}

// write writes whole lines. While the disk is full it tries again, and the queue fills.
func (l *Log) write(batch []byte, lines int64) {
	if l.dropped > 0 && len(batch) > 0 {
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
		case errors.Is(err, syscall.EPIPE): // its reader may never return, so the lines do not wait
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
		case <-time.After(againAfter):
		case <-l.closing:
			l.config.Logger.Error("failed to flush the audit log", "file", l.config.File,
				"missing", l.giveUp(batch, lines), "error", err)
			return
		}
	}
	l.dropped = 0
	l.written.Add(lines)
}

// giveUp counts the unwritten rest of a batch of lines as missing, and returns how many that are.
func (l *Log) giveUp(rest []byte, lines int64) int64 {
	left := min(countLines(rest), lines) // a line that reports missing ones is not among lines
	l.missing.Add(left)
	l.written.Add(lines - left)
	return left
}
