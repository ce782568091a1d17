package etcdtest

import (
	"fmt"
	"strings"
	"sync"
)

// logLinesMax is the number of log lines kept. The oldest are dropped.
const logLinesMax = 200

// logTail keeps the last lines of a log. A slog handler calls Write once per line.
type logTail struct {
	mu      sync.Mutex
	lines   []string
	dropped int
}

func (l *logTail) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.lines) == logLinesMax {
		l.lines = l.lines[1:]
		l.dropped++
	}
	l.lines = append(l.lines, string(line))
	return len(line), nil
}

func (l *logTail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	text := strings.Join(l.lines, "")
	if l.dropped > 0 {
		return fmt.Sprintf("(%d earlier lines omitted)\n%s", l.dropped, text)
	}
	return text
}
