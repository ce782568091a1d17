package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/balsa-raft/balsa/internal/base/abspath"
	"github.com/balsa-raft/balsa/internal/base/osfile"
)

// BytesMin is the minimum of Config.Bytes.
const BytesMin = 1 << 20

// filesMax is the number of log files: the current one and the rotated ones.
const filesMax = 8

// files is a rotated set of log files. They contain only complete lines.
type files struct {
	path         string // empty for the standard output, and for pipes and devices
	fileBytesMax int64  // size limit of each file
	checkSpace   func(bytes int64) error

	file      *os.File // nil after a failure
	size      int64
	reopenErr error // of the last attempt
}

func openFiles(path string, bytes int64, checkSpace func(int64) error) (*files, error) {
	if path == "-" {
		return &files{file: os.Stdout}, nil
	}
	if bytes < BytesMin {
		return nil, fmt.Errorf("audit: a size of %d bytes is too small for the log: use at least %d", bytes, BytesMin)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("audit: %w", err)
	}
	f := &files{path: abspath.Of(path), fileBytesMax: bytes / filesMax, checkSpace: checkSpace}
	if err := f.open(); err != nil {
		return nil, fmt.Errorf("audit: %w", err)
	}
	f.prune()
	return f, nil
}

// open opens the current file, and truncates a last line that was torn by a crash.
func (f *files) open() error {
	file, err := osfile.OpenFile(f.path, os.O_CREATE|os.O_APPEND|os.O_RDWR)
	if err != nil {
		return err
	}
	at, err := file.Stat()
	switch {
	case err != nil:
	case !at.Mode().IsRegular() || osfile.IsStream(f.path):
		f.path = "" // a pipe, a device or /dev/stdout cannot be rotated
	default:
		f.size, err = truncateTornLine(file, at.Size())
	}
	if err != nil {
		file.Close()
		return err
	}
	f.file = file
	return nil
}

// truncateTornLine truncates the file after its last complete line, and returns the new size.
func truncateTornLine(file *os.File, size int64) (int64, error) {
	tail := make([]byte, min(size, 2*lineBytesMax)) // no line is longer
	if _, err := file.ReadAt(tail, size-int64(len(tail))); err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	rest := len(tail) - bytes.LastIndexByte(tail, '\n') - 1
	if rest == 0 {
		return size, nil
	}
	return size - int64(rest), osfile.Truncate(file, size-int64(rest))
}

// write writes as many lines as fit in the current file. It returns the bytes written, counting only complete lines.
func (f *files) write(lines []byte) (int, error) {
	if f.path == "" {
		return f.file.Write(lines)
	}
	if f.checkSpace != nil {
		if err := f.checkSpace(int64(len(lines))); err != nil {
			return 0, err
		}
	}
	f.follow()
	left := f.fileBytesMax - f.size
	if f.reopenErr != nil && (f.file == nil || int64(len(lines)) > left) { // a moved file cannot be rotated
		return 0, f.reopenErr
	}
	if int64(len(lines)) > left {
		lines = lines[:bytes.LastIndexByte(lines[:max(left, 0)], '\n')+1]
		if len(lines) == 0 {
			return 0, f.rotate()
		}
	}
	n, err := f.file.Write(lines)
	if err != nil {
		n = bytes.LastIndexByte(lines[:n], '\n') + 1
		if osfile.Truncate(f.file, f.size+int64(n)) != nil {
			f.close() // open truncates the partial line
		}
	}
	f.size += int64(n)
	return n, err
}

// reopen opens the file if it is closed, or creates a new one if it was moved or removed. If that fails, a moved file
// stays open.
func (f *files) reopen() error {
	own, err := f.file.Stat()
	if err != nil || isDeleted(own) {
		f.close()
		return f.open()
	}
	f.size = own.Size() // logrotate's copytruncate changes it
	if there, err := os.Stat(f.path); err == nil && os.SameFile(there, own) {
		return nil
	}
	moved := f.file
	if err := f.open(); err != nil {
		f.size = own.Size()
		return err
	}
	moved.Close()
	return nil
}

// follow is reopen, and records its error.
func (f *files) follow() {
	if f.path != "" {
		f.reopenErr = f.reopen()
	}
}

// rotate increments each file's number, and starts a new file.
func (f *files) rotate() error {
	f.close()
	for n := filesMax - 2; n >= 0; n-- {
		if err := osfile.Rename(f.numbered(n), f.numbered(n+1)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	f.prune()
	return f.open()
}

// numbered returns the name of the nth file. The current file has no number.
func (f *files) numbered(n int) string {
	if n == 0 {
		return f.path
	}
	return f.path + "." + strconv.Itoa(n)
}

// prune removes the oldest files if the size limit has been lowered.
func (f *files) prune() {
	var all int64
	for n := 1; n < filesMax; n++ {
		at, err := os.Stat(f.numbered(n))
		if err != nil {
			continue
		}
		if all += at.Size(); all > (filesMax-1)*f.fileBytesMax {
			osfile.Remove(f.numbered(n))
		}
	}
}

func (f *files) close() {
	if f.file != nil && f.file != os.Stdout {
		f.file.Close()
	}
	f.file, f.size = nil, 0
}

func countLines(b []byte) int64 { return int64(bytes.Count(b, []byte("\n"))) }
