// Package serverlog creates the server's logger, with etcd's keys and outputs, and keeps its last lines for bug
// reports.
package serverlog

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/asynclog"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// LevelFatal is the level of the error with which a server exits after it has been ready, or has been removed.
const LevelFatal = slog.LevelError + 4

// Streams are the outputs that are not files.
type Streams struct {
	Stdout, Stderr io.Writer
	Default        io.Writer                 // the output "default"; nil for Stderr
	OpenJournal    func() (io.Writer, error) // nil if there is none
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
		if a.Value.Any() == LevelFatal {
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
func Open(s Streams, outputs []string, level slog.Leveler, format string) (_ *slog.Logger, closeLog func(), _ error) {
	var handlers []slog.Handler
	var files []*file
	closeFiles := func() {
		for _, f := range files {
			f.close()
		}
	}
	for _, name := range outputs {
		w, err := openOutput(s, name)
		if err != nil {
			closeFiles()
			return nil, nil, condition.New(condition.Invalid, fmt.Errorf("--log-outputs: %w", err), nil)
		}
		if f, ok := w.(*file); ok {
			files = append(files, f)
		}
		handlers = append(handlers, New(w, level, format).Handler())
	}
	log, flush := asynclog.New(handlers...)
	unregister := OnReopen(func() {
		for _, f := range files {
			f.reopen(log)
		}
	})
	return log, func() {
		unregister()
		flush()
		closeFiles()
	}, nil
}

// openOutput opens a value of --log-outputs, as etcd does: default, stderr, stdout, systemd/journal, or a file to
// append to.
func openOutput(s Streams, name string) (io.Writer, error) {
	switch name {
	case "default", "":
		return cmp.Or(s.Default, s.Stderr), nil
	case "stderr":
		return s.Stderr, nil
	case "stdout":
		return s.Stdout, nil
	case "systemd/journal":
		if s.OpenJournal == nil {
			return nil, errors.New("an embedded server has no systemd/journal: use stderr, or set Config.Logger")
		}
		return s.OpenJournal()
	}
	return openFile(fspath.FromURL(strings.TrimPrefix(name, "file://")))
}
