package logging

import (
	"context"
	"errors"
	"log/slog"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
)

// levelFatal is the level of the error with which a server exits.
const levelFatal = slog.LevelError + 4

// loggedError is an error that Fatal has logged.
type loggedError struct{ error }

func (e loggedError) Unwrap() error { return e.error }

// Fatal logs the error with which a server exits, unless it is nil or Fatal has logged it before, and returns it.
// Entrypoint scripts written for etcd, such as Bitnami's, read the log until they see this level or etcd's message
// about a removal.
func Fatal(log *slog.Logger, err error) error {
	if err == nil || errors.As(err, new(loggedError)) {
		return err
	}
	message := "server failed"
	if exit := (*cli.ExitError)(nil); errors.As(err, &exit) && exit.Code == cli.ExitRemoved {
		message = "the member has been permanently removed from the cluster"
	}
	log.Log(context.Background(), levelFatal, message, "error", err)
	return loggedError{err}
}
