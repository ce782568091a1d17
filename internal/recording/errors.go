package recording

import (
	"errors"
	"fmt"
)

var (
	// ErrFormat reports a file that is not a recording, or that this version cannot replay.
	ErrFormat = errors.New("not a recording that this binary can replay")
	// ErrDamaged reports a corrupt recording. The steps before the corruption are valid.
	ErrDamaged = errors.New("the recording is corrupt")
	// ErrCut reports a truncated recording. The steps that it has are valid.
	ErrCut = errors.New("the recording is truncated")
	// ErrBusy ends a tape if the core already has the maximum number of tapes. Retry when another recording has ended.
	ErrBusy = errors.New("too many recordings of this member are running")
)

// DivergedError reports that the replay differs from what the member did. Either the code is different, or something
// other than its inputs changed the member's core.
type DivergedError struct {
	Step     Step    // with the outcome that was recorded
	Replayed Outcome // the outcome in the replay
	Detail   string  // the first difference
	// OtherRelease is Replay.Release, unless that is the release which replays. Its rules may differ.
	OtherRelease string
}

func (e *DivergedError) Error() string {
	text := fmt.Sprintf("the replay diverges at step %d: %s. ", e.Step.Number, e.Detail)
	if e.OtherRelease == "" {
		return text + "This release made the recording, so that is a bug: report it"
	}
	return text + fmt.Sprintf("Another release recorded it, %s, and this is %s: replay it with that release's binary",
		e.OtherRelease, ownRelease())
}
