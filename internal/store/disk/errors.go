package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa"
)

var (
	errCorrupt = errors.New("corrupt")
	errOpening = errors.New("no compactions while the store is opened")
	errClosed  = errors.New("closed")
)

// corruptionError reports a corrupt or missing file.
type corruptionError struct{ where, what string }

// wholeStore is corruptionError.where if no file is known.
const wholeStore = "the store"

func (d *corruptionError) Unwrap() []error { return []error{errCorrupt, balsa.ErrCorrupt} }

func (d *corruptionError) Error() string {
	return fmt.Sprintf("disk: %s is corrupt: %s", d.where, d.what)
}

// mediaError is an I/O error that counts as corruption.
type mediaError struct {
	*corruptionError
	cause error
}

func (e mediaError) Unwrap() []error { return []error{e.corruptionError, e.cause} }

// openError is an error of Open. It has the package's prefix once, even if the cause has it too.
type openError struct {
	dir   string
	cause error
}

func (e *openError) Unwrap() error { return e.cause }

func (e *openError) Error() string {
	return fmt.Sprintf("disk: open %s: %s", e.dir, strings.TrimPrefix(e.cause.Error(), "disk: "))
}

// firstLine is an error of Pebble without its stack trace.
type firstLine struct{ error }

func (e firstLine) Unwrap() error { return e.error }

func (e firstLine) Error() string {
	line, _, _ := strings.Cut(e.error.Error(), "\n")
	return line
}

// unreadable classifies an error about a file or a directory as corruption. It leaves those of the operating system to
// readError, and ErrUnsupportedPebble as it is.
func unreadable(where string, err error) error {
	if errors.Is(err, errCorrupt) {
		return wrap(err)
	}
	if errors.Is(err, ErrUnsupportedPebble) {
		return err
	}
	isOfSystem := errors.As(err, new(*fs.PathError)) || errors.As(err, new(syscall.Errno))
	if isOfSystem && !errors.Is(err, fs.ErrNotExist) {
		return readError(where, err)
	}
	return &corruptionError{where, firstLine{err}.Error()}
}

// wrap is for errors that leave the package. For corruption it adds the location.
func wrap(err error) error {
	if err == nil {
		return nil
	}
	var d *corruptionError
	var media mediaError
	switch {
	case errors.As(err, &media):
		return media
	case errors.As(err, &d):
		return d
	case !pebble.IsCorruptionError(err):
		return fmt.Errorf("disk: %w", err)
	}
	d = &corruptionError{wholeStore, firstLine{err}.Error()} // which has the number of the file
	if info := pebble.ExtractDataCorruptionInfo(err); info != nil {
		d.where = info.Path
	}
	return d
}
