package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/escape"
)

// Linef writes one line. A name among args cannot start another line, or control the terminal.
func Linef(w io.Writer, format string, args ...any) {
	fmt.Fprintln(w, escape.Line(fmt.Sprintf(format, args...)))
}

// Warnf is Linef for a warning.
func Warnf(w io.Writer, format string, args ...any) { Linef(w, "Warning: "+format, args...) }

// PrintError writes an error, which may have several lines.
func PrintError(w io.Writer, err error) { fmt.Fprintln(w, "Error:", escape.Lines(err.Error())) }

// WithArguments prepares the error of a command line for PrintError. The error may repeat an argument, so it is put on
// one line if an argument has a line break.
func WithArguments(err error, args []string) error {
	if err != nil && slices.ContainsFunc(args, func(arg string) bool { return strings.Contains(arg, "\n") }) {
		return oneLineError{err}
	}
	return err
}

type oneLineError struct{ cause error }

func (e oneLineError) Error() string { return escape.Line(e.cause.Error()) }
func (e oneLineError) Unwrap() error { return e.cause }
