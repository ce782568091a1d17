package pebblefmt

import (
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
)

// ErrUnsupported means that a version of Pebble breaks an assumption: the linked one, or the one that wrote a file. It
// says nothing against the data, so the caller must neither report corruption nor report the data as verified.
var ErrUnsupported = errors.New("unsupported version of Pebble")

// Unsupported returns the error for an assumption, which is named as in the package comment.
func Unsupported(assumption string, cause error) error {
	return fmt.Errorf("%w (%s: %s): build with the version of Pebble in Balsa's go.mod, or use the binary that wrote "+
		"the files", ErrUnsupported, assumption, firstLine(cause))
}

// InvalidError means that a file is corrupt: a checksum does not match, or Pebble's own reader rejects it.
type InvalidError struct{ Reason string }

func (e *InvalidError) Error() string { return e.Reason }

func invalid(format string, args ...any) error { return &InvalidError{fmt.Sprintf(format, args...)} }

// firstLine drops the stack trace of an error of Pebble.
func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// catchPanic calls do, and returns a panic as an error. Pebble's decoders panic on invalid input, or follow an
// invalid pointer.
func catchPanic(do func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r)
		}
	}()
	return do()
}
