package logging

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/systemd"
	"github.com/balsa-raft/balsa/internal/base/asynclog"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/server/serverlog"
)

// loggedError is an error that Exit has logged.
type loggedError struct{ error }

func (e loggedError) Unwrap() error { return e.error }

// Exit logs the error with which a server exits, unless it is nil or Exit has logged it before, and returns it.
//
// Bitnami's entrypoint starts the server, and deletes the data directory if it sees the level fatal before the server
// is ready. So whatever keeps a server from starting has the level error, except its removal from the cluster.
func Exit(log *slog.Logger, err error, wasReady bool) error {
	if err == nil || errors.As(err, new(loggedError)) {
		return err
	}
	level, message := slog.LevelError, "server failed"
	if wasReady {
		level = serverlog.LevelFatal
	}
	if condition.Of(err) == condition.Removed {
		level, message = serverlog.LevelFatal, "the member has been permanently removed from the cluster"
	}
	fields := []any{"error", err}
	if kind := condition.Of(err); kind != "" {
		fields = append(fields, "condition", string(kind)) // the manual lists the remedies by this name
	}
	log.Log(context.Background(), level, message, fields...)
	return loggedError{err}
}

// PrintError writes the text of the error with which the process exits. If Exit has logged err, it gives up on a
// blocked w: a failed server that does not exit is never restarted.
func PrintError(w io.Writer, err error) {
	var timeout <-chan time.Time
	if errors.As(err, new(loggedError)) {
		timeout = time.After(asynclog.FlushTimeout)
	}
	written := make(chan struct{})
	go func() {
		defer close(written)
		cli.PrintError(systemd.WithErrorPriority(w), cli.WithHint(err))
	}()
	select {
	case <-written:
	case <-timeout:
	}
}
