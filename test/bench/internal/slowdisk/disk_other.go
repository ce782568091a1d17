//go:build !linux

package slowdisk

import (
	"errors"
	"io"
	"time"
)

// Serve needs Linux.
func Serve([]string, io.Reader, io.Writer) error { return errors.ErrUnsupported }

func verify(string, time.Duration) (time.Duration, error) { return 0, errors.ErrUnsupported }
