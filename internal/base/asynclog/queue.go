package asynclog

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// FlushTimeout is how long a flush waits for the backlog, and then for each remaining write.
	FlushTimeout = 2 * time.Second
	// queueBytesMax bounds the memory of a queue's lines, unless a single one is larger.
	queueBytesMax = 4 << 20
	// reportInterval keeps the reports of dropped lines from taking half of a slow output.
	reportInterval = time.Second
)

// queue holds the lines for one output.
type queue struct {
	root    slog.Handler // the output, without the attributes of derived loggers
	dropped atomic.Uint64

	mu         sync.Mutex
	lines      []*line
	bytes      int
	lastError  *line // the newest line with explainsStop that was evicted from lines
	unreported uint64
	reportedAt time.Time
	hasWritten bool          // a line since the last report; otherwise a very slow output would get only reports
	drained    chan struct{} // closed when the goroutine ends; nil if there is none
	writeStart time.Time
}

func (q *queue) put(l *line) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.evict(queueBytesMax - l.bytes)
	q.lines, q.bytes = append(q.lines, l), q.bytes+l.bytes
	if q.drained == nil {
		q.drained, q.writeStart = make(chan struct{}), time.Now()
		go q.drain()
	}
}

// evict drops the oldest lines until the rest fits into bytesMax. The caller holds mu.
func (q *queue) evict(bytesMax int) {
	for len(q.lines) > 0 && q.bytes > bytesMax {
		lost := q.pop()
		if lost.explainsStop {
			lost, q.lastError = q.lastError, lost
		}
		if lost != nil {
			q.unreported++
			q.dropped.Add(1)
		}
	}
}

func (q *queue) pop() *line {
	l := q.lines[0]
	q.lines[0] = nil
	q.lines, q.bytes = q.lines[1:], q.bytes-l.bytes
	return l
}

func (q *queue) drain() {
	for l := q.next(); l != nil; l = q.next() {
		if err := l.output.Handle(context.Background(), l.record); err != nil {
			q.dropped.Add(1)
		}
	}
}

// next returns the line to write. If there is none, the goroutine must end.
func (q *queue) next() (l *line) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.writeStart = time.Now()
	mayReport := len(q.lines) == 0 || q.hasWritten && q.writeStart.Sub(q.reportedAt) >= reportInterval
	q.hasWritten = true
	switch {
	case q.unreported > 0 && mayReport:
		l = q.report()
	case q.lastError != nil:
		l, q.lastError = q.lastError, nil
	case len(q.lines) > 0:
		l = q.pop()
	default:
		close(q.drained)
		q.drained, q.lines = nil, nil
	}
	return l
}

// report returns the line about dropped lines. It ignores the output's level, which has admitted those.
func (q *queue) report() *line {
	r := slog.NewRecord(q.writeStart, slog.LevelWarn, "dropped log lines: the log output was blocked or too slow", 0)
	r.AddAttrs(slog.Uint64("lines", q.unreported))
	q.unreported, q.reportedAt, q.hasWritten = 0, q.writeStart, false
	return &line{output: q.root, record: r}
}

// progress returns q.drained, and the age of the write in progress.
func (q *queue) progress() (drained <-chan struct{}, blocked time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.drained == nil {
		return nil, 0
	}
	return q.drained, time.Since(q.writeStart)
}

func (q *queue) flush() {
	if q.await(FlushTimeout) {
		return
	}
	q.mu.Lock()
	q.evict(0)
	q.mu.Unlock()
	q.await(3 * FlushTimeout) // for the write in progress, the report and the last error
}

// await reports whether the queue has drained within the timeout. It returns early if the output is blocked.
func (q *queue) await(timeout time.Duration) bool {
	deadline := time.Now().Add(timeout)
	for {
		drained, blocked := q.progress()
		left := min(time.Until(deadline), FlushTimeout-blocked)
		if drained == nil || left <= 0 {
			return drained == nil
		}
		select {
		case <-drained:
			return true
		case <-time.After(left):
		}
	}
}
