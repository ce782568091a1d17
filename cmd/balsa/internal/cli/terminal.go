package cli

import (
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/balsa-raft/balsa/internal/base/escape"
)

// TerminalColumns is the minimum width that a terminal is assumed to have.
const TerminalColumns = 80

// ProgressLine is a terminal line that each update overwrites.
type ProgressLine struct {
	W     io.Writer
	width int // width of the text on the line
}

func (l *ProgressLine) Show(text string) {
	text = escape.Line(text)
	fmt.Fprintf(l.W, "\r%-*s", l.width, text)
	l.width = len(text)
}

// Clear removes the line.
func (l *ProgressLine) Clear() {
	if l.width > 0 {
		fmt.Fprintf(l.W, "\r%*s\r", l.width, "")
		l.width = 0
	}
}

// isTerminal reports whether w is a terminal.
func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
