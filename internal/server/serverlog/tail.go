package serverlog

import (
	"log/slog"
	"strings"
	"sync"

	"github.com/balsa-raft/balsa/internal/base/asynclog"
)

// The oldest lines are dropped beyond linesMax, and each line is truncated at lineBytesMax.
const (
	linesMax     = 500
	lineBytesMax = 1 << 10
)

// Tail is a ring buffer of log lines. It is safe for concurrent use.
type Tail struct {
	mu    sync.Mutex
	lines []string
}

// Tee returns a logger that writes to l, which is from package asynclog, and to the tail. The tail gets no debug
// records, and no keys.
func (t *Tail) Tee(l *slog.Logger) *slog.Logger {
	withoutKeys := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == "key" || a.Key == "end" {
			return slog.Attr{}
		}
		return a
	}
	own := slog.NewTextHandler(t, &slog.HandlerOptions{ReplaceAttr: withoutKeys})
	return asynclog.Tee(l, own)
}

// Write adds one line.
func (t *Tail) Write(line []byte) (int, error) {
	text := strings.TrimSuffix(string(line[:min(len(line), lineBytesMax)]), "\n")
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lines = append(t.lines, text); len(t.lines) > linesMax {
		t.lines = t.lines[1:]
	}
	return len(line), nil
}

// String returns the lines, oldest first. The tail may be nil.
func (t *Tail) String() string {
	if t == nil {
		return ""
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.Join(t.lines, "\n") + "\n"
}
