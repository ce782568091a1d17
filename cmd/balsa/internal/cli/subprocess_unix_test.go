//go:build unix

package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"testing"
)

// TestUntilSignalLeavesSIGTERMToTheProgram: if it ended the loop first, the exit code would not show the signal.
func TestUntilSignalLeavesSIGTERMToTheProgram(t *testing.T) {
	program := make(chan os.Signal, 1)
	signal.Notify(program, syscall.SIGTERM)
	defer signal.Stop(program)
	err := new(App).UntilSignal(t.Context(), func(ctx context.Context) error {
		syscall.Kill(os.Getpid(), syscall.SIGTERM)
		<-program
		syscall.Kill(os.Getpid(), syscall.SIGQUIT)
		<-ctx.Done()
		return nil
	})
	if exit, ok := errors.AsType[*CommandExitError](err); !ok || exit.Code != 128+int(syscall.SIGQUIT) {
		t.Errorf("got %v, want the exit code of SIGQUIT", err)
	}
}
