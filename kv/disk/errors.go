package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/cockroachdb/pebble/v2"
)

var (
	errDamaged = errors.New("corrupt")
	errOpening = errors.New("no compactions while the store is opened")
	errClosed  = errors.New("closed")
)

// damage is an error for files that are not as they were written.
type damage struct{ where, what string }

func (d *damage) Unwrap() error { return errDamaged }

func (d *damage) Error() string {
	return fmt.Sprintf("disk: %s is corrupt: %s. %s", d.where, d.what, advice)
}

const advice = "If the other members have a quorum, move the store's directory away and restart this member: it " +
	"gets the keys from the leader. Otherwise keep the files, and restore a backup"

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

// unreadable takes an error at a start for corruption of a file or a directory, unless it is an I/O error.
func unreadable(where string, err error) error {
	var path *fs.PathError
	if errors.As(err, &path) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return &damage{where, firstLine{err}.Error()}
}

// wrap is for errors that leave the package. Of damage it says where it is, and what to do.
func wrap(err error) error {
	var d *damage
	switch {
	case err == nil:
		return nil
	case errors.As(err, &d):
		return d
	case !pebble.IsCorruptionError(err):
		return fmt.Errorf("disk: %w", err)
	}
	d = &damage{"a file", firstLine{err}.Error()} // which has the number of the file
	if info := pebble.ExtractDataCorruptionInfo(err); info != nil {
		d.where = info.Path
	}
	return d
}
