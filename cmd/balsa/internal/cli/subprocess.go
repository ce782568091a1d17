package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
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
type CommandExitError struct {
	Code   int
	Signal syscall.Signal // that has killed the subprocess, or zero
}

func (e *CommandExitError) Error() string {
	return fmt.Sprintf("the command exited with code %d", e.Code)
}

// ToolText has the wording of os.ProcessState, which etcdctl prints.
func (e *CommandExitError) ToolText() string {
	if e.Signal != 0 {
		return "signal: " + e.Signal.String()
	}
	return fmt.Sprintf("exit status %d", e.Code)
}

// FindCommand returns an error if the command does not exist. Call it before any work is done for the command.
func FindCommand(command []string) error {
	if _, err := exec.LookPath(command[0]); err != nil {
		return InputError("cannot run %q: %w", command[0], errors.Unwrap(err))
	}
	return nil
}

// UntilSignal runs a loop of commands, and also cancels its context at SIGHUP or SIGQUIT, which set the exit code as in
// a shell. Otherwise the loop would survive one that arrives during a command.
func (a *App) UntilSignal(ctx context.Context, loop func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	signals := make(chan os.Signal, 1)
	// The program's own context ends at the others. If this one ended first, the exit code would not show them.
	isProgramsOwn := func(s os.Signal) bool { return s == syscall.SIGINT || s == syscall.SIGTERM }
	signal.Notify(signals, slices.DeleteFunc(job.Signals(), isProgramsOwn)...)
	defer signal.Stop(signals)
	go func() {
		select {
		case received := <-signals:
			cancel(StopSignal{received})
		case <-ctx.Done():
		}
	}()
	err := loop(ctx)
	stop, _ := errors.AsType[StopSignal](context.Cause(ctx))
	if stop.Signal != syscall.SIGHUP && stop.Signal != syscall.SIGQUIT {
		return err
	}
	code := 128 + int(stop.Signal.(syscall.Signal))
	if a.Tool != "" {
		return &ToolError{Code: code}
	}
	return &CommandExitError{Code: code}
}

// RunCommand runs a command with additional environment variables, and delivers the program's signals to it. If the
// lock is lost, or ctx ends for another cause than a signal, it stops the command and all processes that it has
// started, and waits for them. lock may be zero.
func (a *App) RunCommand(
	ctx context.Context, runner *job.Runner, command, environ []string, lock job.Lock,
) (job.Result, error) {
	signals, stop := make(chan os.Signal, job.SignalsMax), make(chan struct{})
	signal.Notify(signals, job.Signals()...)
	defer signal.Stop(signals)
	if ctx.Err() != nil { // the command would miss an earlier signal
		return job.Result{}, errors.New("interrupted before the command has started")
	}
	defer context.AfterFunc(ctx, func() {
		if !errors.As(context.Cause(ctx), new(StopSignal)) {
			close(stop)
		}
	})()
	return runner.Run(job.Command{
		Args: command, Env: slices.Concat(a.Environ(), environ), KillDelay: killDelay, Signals: signals, Stop: stop,
		Lock: lock,
	})
}
