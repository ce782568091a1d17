// Package logging creates the server's logger, with etcd's keys and outputs.
package logging

import (
	"errors"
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
)

// Levels maps etcd's level names to log levels. Those above error also log errors.
var Levels = map[string]slog.Level{
	"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError,
	"warning": slog.LevelWarn, "dpanic": slog.LevelError, "panic": slog.LevelError, "fatal": slog.LevelError,
}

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

// Open opens the outputs that --log-outputs names, as etcd does: default, stderr, stdout, systemd/journal, or
// a file to append to.
func Open(a *cli.App, outputs []string) (io.Writer, error) {
	var ws []io.Writer
	for _, name := range outputs {
		switch name {
		case "default", "stderr", "":
			ws = append(ws, a.Stderr)
		case "stdout":
			ws = append(ws, a.Stdout)
		case "systemd/journal":
			w, err := systemd.OpenJournal()
			if err != nil {
				return nil, cli.InputError("--log-outputs: %w", err)
			}
			ws = append(ws, w)
		default:
			f, err := os.OpenFile(strings.TrimPrefix(name, "file://"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
			if err != nil {
				return nil, cli.InputError("--log-outputs: %w", err)
			}
			ws = append(ws, f)
		}
	}
	if len(ws) == 1 {
		return ws[0], nil
	}
	return multiWriter(ws), nil
}

// multiWriter writes each line to all outputs. io.MultiWriter would stop at the first one that fails.
type multiWriter []io.Writer

func (all multiWriter) Write(line []byte) (_ int, err error) {
	for _, w := range all {
		_, failed := w.Write(line)
		err = errors.Join(err, failed)
	}
	return len(line), err
}

// IgnoreSIGPIPE makes a write to stdout or stderr fail with EPIPE when its reader has gone. By default Go kills the
// process with SIGPIPE, so a log collector that restarts would take the member down.
func IgnoreSIGPIPE() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

func ParseLevel(name string) (slog.Level, error) {
	level, ok := Levels[name]
	if !ok {
		return 0, fmt.Errorf("is not a log level: choose debug, info, warn or error")
	}
	return level, nil
}
