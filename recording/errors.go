package recording

import (
	"errors"
	"fmt"
)

var (
	// ErrFormat is wrapped if a file is no recording, or one that this version cannot replay.
	ErrFormat = errors.New("not a recording that this binary can replay")
	// ErrDamaged is wrapped if bytes of a recording are not those that were written. The steps before them are good.
	ErrDamaged = errors.New("the recording is corrupt")
	// ErrCut is wrapped if a recording lacks its end. The steps that it has are good.
	ErrCut = errors.New("the recording is truncated")
	// ErrBusy ends a tape if the core has as many as it takes. Try again when another recording has ended.
	ErrBusy = errors.New("too many recordings of this member are running")
)

// DivergedError says that the replay has not done what the member did. Either the code is another, or something
// other than its inputs has changed the member's core.
type DivergedError struct {
	Step     Step    // with the outcome that was recorded
	Replayed Outcome // what the replay has made of it
	Detail   string  // the first difference
}

func (e *DivergedError) Error() string {
	return fmt.Sprintf("the replay diverges at step %d: %s", e.Step.Number, e.Detail)
}
