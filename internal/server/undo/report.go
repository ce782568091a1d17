package undo

import (
	"fmt"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"
)

// Report has the totals of a run.
type Report struct {
	Revision        int64 `json:"revision"`
	PreviewRevision int64 `json:"preview_revision"`
	UndoRevision    int64 `json:"undo_revision,omitempty"`

	Restore   int64 `json:"restore"`
	Revert    int64 `json:"revert"`
	Delete    int64 `json:"delete"`
	Skip      int64 `json:"skip"`
	Unchanged int64 `json:"unchanged"`

	Applied   int64    `json:"applied"`
	Conflicts int64    `json:"conflicts"`
	TooLarge  int64    `json:"too_large"`
	Warnings  []string `json:"warnings,omitempty"`

	RestoresLeases bool `json:"-"`
}

// Writes returns the number of planned changes.
func (r *Report) Writes() int64 { return r.Restore + r.Revert + r.Delete }

func (r *Report) count(c *Change) {
	switch c.Action {
	case ActionRestore:
		r.Restore++
	case ActionRevert:
		r.Revert++
	case ActionDelete:
		r.Delete++
	case ActionSkip:
		r.Skip++
	case ActionConflict:
		r.Conflicts++
	case ActionTooLarge:
		r.TooLarge++
	}
	r.RestoresLeases = r.RestoresLeases || c.Lease != 0 && c.Action != ActionSkip
}

// warn adds a warning to the end of the preview, where a long list does not scroll it out of view.
func (u *Undo) warn(format string, args ...any) {
	u.Report.Warnings = append(u.Report.Warnings, fmt.Sprintf(format, args...))
}

// excerptBytesMax is the length to which values are truncated in text output.
const excerptBytesMax = 32

// Excerpt returns the start of a value, quoted.
func Excerpt(value []byte) string {
	if len(value) <= excerptBytesMax {
		return strconv.Quote(string(value))
	}
	return fmt.Sprintf("%q... (%s)", value[:excerptBytesMax], humanize.Bytes(uint64(len(value))))
}

// FormatTime has the zone, because the operator may have typed a local time.
func FormatTime(t time.Time) string { return t.Format("2006-01-02T15:04:05.999Z07:00") }
