package osfile

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"time"
)

const (
	errSharingViolation = syscall.Errno(32) // ERROR_SHARING_VIOLATION

	// retryPauseMax is short, and the pauses are random, to hit the gap between two reads of a scanner.
	retryPauseMax = 5 * time.Millisecond
)

// retryTime is how long an operation waits for a file that another program holds.
const retryTime = 10 * time.Second

func isInUse(err error) bool { return errors.Is(err, errSharingViolation) }

// mayBeInUse is isInUse for a rename. That is denied, as if for a lack of rights, while the file to be replaced is
// open, or a file in the directory to be renamed.
func mayBeInUse(err error) bool { return isInUse(err) || errors.Is(err, syscall.ERROR_ACCESS_DENIED) }

// retryWhile repeats an operation that changes nothing when it fails.
func retryWhile(isTemporary func(error) bool, operation func() error) error {
	deadline := time.Now().Add(retryTime)
	for {
		err := operation()
		if !isTemporary(err) {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%w (tried for %v: if a virus scanner or a backup agent holds the file, exclude its "+
				"directory there)", err, retryTime)
		}
		time.Sleep(rand.N(retryPauseMax))
	}
}
