// Package interrupt lets a command end at Ctrl-C, even during work that takes no context.
package interrupt

import (
	"context"
	"errors"
)

// ErrNothingDone is the error of a command that was stopped before it changed anything.
var ErrNothingDone = errors.New("interrupted: nothing was done")

// Do calls do, and returns when do returns or ctx is done. In the latter case do keeps running.
func Do(ctx context.Context, do func() error) error {
	ended := make(chan error, 1)
	go func() { ended <- do() }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
