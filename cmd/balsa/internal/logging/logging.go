// Package logging creates the server's logger, with etcd's keys and outputs.
package logging

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path"
	"strings"
	"syscall"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/systemd"
	"github.com/balsa-raft/balsa/internal/asynclog"
)

// New returns a logger that writes JSON lines with etcd's keys, or text for the format "console".
func New(w io.Writer, level slog.Leveler, format string) *slog.Logger {
	options := &slog.HandlerOptions{Level: level, ReplaceAttr: etcdKeys}
	if format == "console" {
		return slog.New(slog.NewTextHandler(w, options))
	}
	options.AddSource = true
	return slog.New(slog.NewJSONHandler(w, options))
}

// etcdKeys gives time, level and caller the keys that etcd uses, because programs that read etcd's log look for them.
func etcdKeys(groups []string, a slog.Attr) slog.Attr {
	if len(groups) > 0 {
		return a
	}
	switch a.Key {
	case slog.TimeKey:
		return slog.String("ts", a.Value.Time().Format("2006-01-02T15:04:05.000000Z0700"))
	case slog.LevelKey:
		if a.Value.Any() == levelFatal {
			return slog.String("level", "fatal")
		}
		return slog.String("level", strings.ToLower(a.Value.String()))
	case slog.SourceKey:
		if s, ok := a.Value.Any().(*slog.Source); ok && s.File != "" {
			dir, file := path.Split(s.File)
			return slog.String("caller", fmt.Sprintf("%s/%s:%d", path.Base(dir), file, s.Line))
		}
	}
	return a
}

// Open returns a logger that never waits for its outputs. closeLog writes the queued lines, and closes the files.
func Open(a *cli.App, outputs []string, level slog.Leveler, format string) (_ *slog.Logger, closeLog func(), _ error) {
	var handlers []slog.Handler
	var opened []io.Writer
	for _, name := range outputs {
		w, err := openOutput(a, name)
		if err != nil {
			return nil, nil, cli.InputError("--log-outputs: %w", err)
		}
		handlers, opened = append(handlers, New(w, level, format).Handler()), append(opened, w)
	}
	log, flush := asynclog.New(handlers...)
	return log, func() {
		flush()
		for _, w := range opened {
			if f, ok := w.(*os.File); ok && w != a.Stderr && w != a.Stdout {
				f.Close()
			}
		}
	}, nil
}

// openOutput opens a value of --log-outputs, as etcd does: default, stderr, stdout, systemd/journal, or a file to
// append to.
func openOutput(a *cli.App, name string) (io.Writer, error) {
	switch name {
	case "default", "stderr", "":
		return a.Stderr, nil
	case "stdout":
		return a.Stdout, nil
	case "systemd/journal":
		return systemd.OpenJournal()
	}
	return os.OpenFile(strings.TrimPrefix(name, "file://"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
}

// IgnoreSIGPIPE makes a write to stdout or stderr fail with EPIPE when its reader has gone. By default Go kills the
// process with SIGPIPE, so a log collector that restarts would take the member down.
func IgnoreSIGPIPE() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }
