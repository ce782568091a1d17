// Package logging connects the server's log to the process: its streams, the journal and its exit.
package logging

import (
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/systemd"
	"github.com/balsa-raft/balsa/internal/server/serverlog"
)

// Open returns a logger that never waits for its outputs. closeLog writes the queued lines, and closes the files.
func Open(a *cli.App, outputs []string, level slog.Leveler, format string) (_ *slog.Logger, closeLog func(), _ error) {
	streams := serverlog.Streams{
		Stdout:      a.Stdout,
		Stderr:      a.Stderr,
		Default:     systemd.WithPriorities(a.Stderr),
		OpenJournal: systemd.OpenJournal,
	}
	log, closeLog, err := serverlog.Open(streams, outputs, level, format)
	return log, closeLog, cli.WithExitCode(err)
}

// IgnoreSIGPIPE makes a write to stdout or stderr fail with EPIPE when its reader has gone. By default Go kills the
// process with SIGPIPE, so a log collector that restarts would take the member down.
func IgnoreSIGPIPE() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// ReopenOnSIGHUP reopens the log files at each SIGHUP. After stop the signal is ignored, or it would kill a process
// that is about to exit with a meaningful code.
func ReopenOnSIGHUP() (stop func()) {
	hangups, stopped := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for {
			select {
			case <-hangups:
				serverlog.ReopenAll()
			case <-stopped:
				return
			}
		}
	}()
	return func() { close(stopped) }
}
