package serverlog

import (
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/base/osfile"
)

// file is a log file that another program may rotate.
type file struct {
	path string
	// current is nil after close, which takes no lock: a blocked write would keep the process from exiting.
	current atomic.Pointer[os.File]

	mu      sync.Mutex // keeps a reopen from closing the file during a write
	isStale bool       // the last reopen has failed
}

// openForAppend uses O_APPEND, or a write after logrotate's copytruncate would leave a hole.
func openForAppend(path string) (*os.File, error) {
	return osfile.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY)
}

func openFile(path string) (*file, error) {
	opened, err := openForAppend(path)
	if err != nil {
		return nil, err
	}
	f := &file{path: path}
	f.current.Store(opened)
	return f, nil
}

func (f *file) Write(line []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.isStale {
		f.isStale = f.replace() != nil
	}
	return f.current.Load().Write(line)
}

// reopen switches to the file that is at the path now, and logs the result.
func (f *file) reopen(log *slog.Logger) {
	info, err := f.current.Load().Stat()
	if err == nil && !info.Mode().IsRegular() { // opening a pipe blocks until it has a reader
		return
	}
	f.mu.Lock()
	err = f.replace()
	f.isStale = err != nil
	f.mu.Unlock()
	if err != nil {
		log.Error("failed to reopen the log file; writing to the previous one until this user can write to the path",
			"file", f.path, "error", err)
		return
	}
	log.Info("reopened the log file", "file", f.path)
}

// replace closes the previous file only once the next one is open, so that a failure loses no line.
func (f *file) replace() error {
	next, err := openForAppend(f.path)
	if err != nil {
		return err
	}
	if previous := f.current.Load(); previous != nil && f.current.CompareAndSwap(previous, next) {
		previous.Close()
	} else {
		next.Close()
	}
	return nil
}

func (f *file) close() { f.current.Swap(nil).Close() }
