// Package cli has what all commands share: the process environment, exit codes, error hints and terminal input.
package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/base/suggest"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// The exit codes. Those below 20 are etcdctl's.
const (
	ExitOK      = 0
	ExitFailure = 1 // the cluster rejected the request, or something failed
	ExitConnect = 2 // no server could be reached
	ExitInput   = 3 // a flag, an argument or the input is wrong

	ExitCanceled = 5 // the server canceled a watch

	// A server that exits with one of these does so again at each restart, until an operator intervenes.
	ExitRemoved  = 20 // it was removed from the cluster
	ExitReplaced = 21 // its data directory was lost
	ExitCorrupt  = 22 // its data is corrupt or has diverged, and it cannot repair that by itself
)

// ExitError is an error with an exit code.
type ExitError struct {
	Code int
	Err  error
}

func (e *ExitError) Error() string { return e.Err.Error() }
func (e *ExitError) Unwrap() error { return e.Err }

// ExitCode returns the exit code for a command's error, and whether the error has one of its own.
func ExitCode(err error) (code int, hasCode bool) {
	if exit, ok := errors.AsType[*ExitError](err); ok {
		return exit.Code, true
	}
	if errors.As(err, new(*badinput.Error)) {
		return ExitInput, true
	}
	return ExitFailure, false
}

// WithExitCode attaches the exit code for the error's condition, if there is one.
func WithExitCode(err error) error {
	_, hasCode := ExitCode(err)
	if code := condition.Of(err).ExitCode(); code != ExitFailure && !hasCode {
		return &ExitError{code, err}
	}
	return err
}

// WithHint adds advice to the most common startup errors.
func WithHint(err error) error {
	if _, hasCode := ExitCode(err); hasCode {
		return err // it already has advice
	}
	return platform.Remedy(err)
}

// InputError returns an error for an invalid flag, argument or input.
func InputError(format string, args ...any) error {
	return &ExitError{ExitInput, fmt.Errorf(format, args...)}
}

// App is the program's environment: its name, version, standard streams and variables.
type App struct {
	Version string
	// Program is the program's name in command lines that are printed for the user to copy.
	Program string
	// AsEtcd is set if the binary was invoked as etcd.
	AsEtcd bool
	// AsEtcdctl is set if the binary was invoked as etcdctl, even if the command line runs as balsa's.
	AsEtcdctl bool
	// Tool is Etcdctl or Etcdutl while the binary stands in for that tool.
	Tool string
	// Encode, if set, replaces the encoder of the format "json". It provides a tool's other formats.
	Encode func(response any) ([]byte, error)

	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Getenv         func(string) string
	Environ        func() []string
	IsTerminal     func(io.Writer) bool
	// OnAdvice, if set, gets the remedies in a command's output and in its error. The drills act on them.
	OnAdvice func(remedy.Remedy)
	// Env is the network of commands and servers. The drills simulate it.
	Env platform.Env
}

// Advise returns the text of a remedy that is being printed.
func (a *App) Advise(r remedy.Remedy) string {
	if a.OnAdvice != nil {
		a.OnAdvice(r.Actions())
	}
	return r.String()
}

// New returns an App that uses the streams and the environment of the process.
func New(version string) *App {
	enableEscapes(os.Stdout)
	enableEscapes(os.Stderr)
	return &App{
		Version: buildinfo.Version(version),
		Program: programName(os.Args[0]),
		Stdin:   os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		Getenv: os.Getenv, Environ: os.Environ, IsTerminal: isTerminal,
	}
}

// programName returns the name that the program was invoked by, with its path, so that printed commands can be pasted.
func programName(arg0 string) string {
	if filepath.IsAbs(arg0) {
		arg0 = filepath.ToSlash(arg0) // all shells of Windows accept that without quotes
	}
	switch {
	case !strings.Contains(arg0, "/"):
		return "balsa"
	case strings.Contains(arg0, "/go-build"): // built by go run, which deletes the binary on exit
		return "go run ./cmd/balsa"
	}
	return Quote(arg0)
}

// Quote quotes a word for a shell.
func Quote(s string) string { return shell.Quote(s) }

// UnknownCommand is a cobra.PositionalArgs for commands that have only subcommands. It suggests what was meant.
func UnknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	word, known := strings.ToLower(args[0]), args[0]
	if cmd.HasParent() {
		known = cmd.Name() + " " + word
	}
	if text := alternatives[known]; text != "" {
		return InputError("unknown command %q: %s", known, text)
	}
	var names []string
	for _, c := range cmd.Commands() {
		names = append(append(names, c.Name()), c.Aliases...)
	}
	return InputError("unknown command %q%s; see %s --help", args[0], suggest.DidYouMean(word, names, ""),
		cmd.CommandPath())
}

// ArgCount checks the number of arguments. The error shows usage.
func ArgCount(minArgs, maxArgs int, usage string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) < minArgs || len(args) > maxArgs {
			return InputError("usage: balsa %s", usage)
		}
		return nil
	}
}
