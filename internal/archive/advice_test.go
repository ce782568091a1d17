package archive

import (
	"errors"
	"fmt"
	"testing"
)

// TestAdvice: the advice comes from the types of the errors, never from their text.
func TestAdvice(t *testing.T) {
	cold := fmt.Errorf("download: %w", ErrRetrieve)
	for err, want := range map[error]Advice{
		errors.New("denied"):               {},
		cold:                               {Retrieve: true},
		errVanished:                        {Vanished: true},
		errors.Join(cold, errUnsetHistory): {Retrieve: true, UnsetHistory: true},
	} {
		if got := adviceIn(err); got != want {
			t.Errorf("%v: got %+v, want %+v", err, got, want)
		}
	}
	if quoted := fmt.Errorf("open /mnt/%s: denied", errUnsetHistory); adviceIn(quoted) != (Advice{}) {
		t.Errorf("the text of %q was taken for advice", quoted)
	}
}
