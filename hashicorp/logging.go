package hashicorp

import (
	"context"
	"log/slog"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// logHandler writes Balsa's log to an hclog.Logger.
type logHandler struct{ logger hclog.Logger }

func newLogHandler(conf *raft.Config) logHandler {
	if conf.Logger != nil {
		return logHandler{conf.Logger}
	}
	level := hclog.LevelFromString(conf.LogLevel)
	return logHandler{hclog.New(&hclog.LoggerOptions{Name: "raft", Level: level, Output: conf.LogOutput})}
}

// Enabled leaves filtering to the logger: applications' own loggers often stub out IsInfo and GetLevel.
func (h logHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h logHandler) Handle(_ context.Context, r slog.Record) error {
	var args []any
	for a := range r.Attrs {
		args = append(args, a.Key, a.Value.Resolve().Any())
	}
	switch {
	case r.Level >= slog.LevelError:
		h.logger.Error(r.Message, args...)
	case r.Level >= slog.LevelWarn:
		h.logger.Warn(r.Message, args...)
	case r.Level >= slog.LevelInfo:
		h.logger.Info(r.Message, args...)
	default:
		h.logger.Debug(r.Message, args...)
	}
	return nil
}

func (h logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		h.logger = h.logger.With(a.Key, a.Value.Resolve().Any())
	}
	return h
}

func (h logHandler) WithGroup(name string) slog.Handler { return logHandler{h.logger.Named(name)} }

// logTimeout is how long the adapter waits for one of its own lines.
const logTimeout = time.Second

// logWithTimeout logs while no node, and so no log queue, is open. A blocked logger would otherwise keep the server
// from starting or stopping.
func logWithTimeout(l *slog.Logger, level slog.Level, message string, args ...any) {
	written := make(chan struct{})
	go func() {
		defer close(written)
		l.Log(context.Background(), level, message, args...)
	}()
	select {
	case <-written:
	case <-time.After(logTimeout):
	}
}
