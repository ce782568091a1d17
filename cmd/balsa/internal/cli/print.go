package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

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

// Counted returns a number and a noun, such as "1,000 keys".
func Counted(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return humanize.Comma(n) + " " + noun
}

// AddFormatFlag adds --write-out, and returns a function that reports whether it is json.
func AddFormatFlag(cmd *cobra.Command) (isJSON func() bool) {
	format := cmd.Flags().StringP("write-out", "w", "simple", "output format: simple or json")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if *format != "simple" && *format != "json" {
			return InputError("--write-out %q must be simple or json", *format)
		}
		return nil
	}
	return func() bool { return *format == "json" }
}
