package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/job"
)

// StopSignal is the cancellation cause of the program's context after a signal.
type StopSignal struct{ os.Signal }

func (s StopSignal) Error() string        { return s.String() }
func (s StopSignal) Is(target error) bool { return target == context.Canceled }

// killDelay is the time between SIGTERM and SIGKILL for the processes of a command.
const killDelay = 10 * time.Second

// CommandExitError carries the exit code of a subprocess. The program exits with the same code and prints nothing.
type CommandExitError struct{ Code int }

func (e *CommandExitError) Error() string {
	return fmt.Sprintf("the command exited with code %d", e.Code)
}

// FindCommand returns an error if the command does not exist. Call it before any work is done for the command.
func FindCommand(command []string) error {
	if _, err := exec.LookPath(command[0]); err != nil {
		return InputError("cannot run %q: %w", command[0], errors.Unwrap(err))
	}
	return nil
}

// RunCommand runs a command with additional environment variables. When ctx is done or the lock is lost, it stops the
// command and all processes that it has started, and waits for them. lock may be zero.
func (a *App) RunCommand(
	ctx context.Context, runner *job.Runner, command, environ []string, lock job.Lock,
) (job.Result, error) {
	stop := make(chan os.Signal, 1)
	defer context.AfterFunc(ctx, func() {
		cause, _ := errors.AsType[StopSignal](context.Cause(ctx)) // any other cause leaves the signal nil
		stop <- cause.Signal
	})()
	return runner.Run(job.Command{
		Args: command, Env: slices.Concat(a.Environ(), environ), KillDelay: killDelay, Stop: stop, Lock: lock,
	})
}
