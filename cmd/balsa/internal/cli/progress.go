package cli

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
)

// Progress shows how far a long step is: often on a terminal, and rarely in a log.
type Progress struct {
	ProgressLine
	terminal bool
	shown    time.Time
}

// NewProgress returns a Progress on standard error.
func NewProgress(a *App) *Progress {
	return &Progress{ProgressLine{W: a.Stderr}, a.IsTerminal(a.Stderr), time.Now()}
}

// How often progress is shown on a terminal, and written to a log.
const progressInterval, logInterval = 100 * time.Millisecond, 10 * time.Second

// Step shows a percentage or, if total is zero, the bytes that are done.
func (p *Progress) Step(name string, done, total int64) {
	p.Update(func() string {
		if total > 0 {
			return fmt.Sprintf("%s: %d%%", name, 100*done/total)
		}
		return fmt.Sprintf("%s: %s", name, humanize.Bytes(uint64(done)))
	})
}

// Update shows the text if an update is due.
func (p *Progress) Update(text func() string) {
	switch since := time.Since(p.shown); {
	case p.terminal && since >= progressInterval:
		p.Show(text())
	case since >= logInterval:
		fmt.Fprintln(p.W, text())
	default:
		return
	}
	p.shown = time.Now()
}
