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
)

// BytesMin is the least that a log can be bounded to.
const BytesMin = 1 << 20

// filesMax is how many files a log has: the one that is written, and older ones.
const filesMax = 8

// files are the files of a log. They have whole lines only.
type files struct {
	path       string // empty for the standard output, and for pipes and devices
	eachMax    int64  // bytes of a file
	checkSpace func(bytes int64) error

	file *os.File // nil after a failure
	size int64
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
	f := &files{path: path, eachMax: bytes / filesMax, checkSpace: checkSpace}
	if err := f.open(); err != nil {
		return nil, fmt.Errorf("audit: %w", err)
	}
	f.prune()
	return f, nil
}

// open opens the file that is written, and cuts off a line whose end a crash has kept from the disk.
func (f *files) open() error {
	file, err := os.OpenFile(f.path, os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	at, err := file.Stat()
	switch {
	case err != nil:
	case !at.Mode().IsRegular():
		f.path = "" // a pipe or a device cannot be rotated
	default:
		f.size, err = wholeLines(file, at.Size())
	}
	if err != nil {
		file.Close()
		return err
	}
	f.file = file
	return nil
}

// wholeLines cuts the file after its last whole line, and returns its size.
func wholeLines(file *os.File, size int64) (int64, error) {
	end := make([]byte, min(size, 2*lineBytesMax)) // no line is longer
	if _, err := file.ReadAt(end, size-int64(len(end))); err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	rest := len(end) - bytes.LastIndexByte(end, '\n') - 1
	if rest == 0 {
		return size, nil
	}
	return size - int64(rest), file.Truncate(size - int64(rest))
}

// write writes as many of the lines as fit in the current file. It returns how many bytes of whole lines are
// there.
func (f *files) write(lines []byte) (int, error) {
	if f.path == "" {
		return f.file.Write(lines)
	}
	if f.checkSpace != nil {
		if err := f.checkSpace(int64(len(lines))); err != nil {
			return 0, err
		}
	}
	if err := f.reopen(); err != nil {
		return 0, err
	}
	if left := f.eachMax - f.size; int64(len(lines)) > left {
		lines = lines[:bytes.LastIndexByte(lines[:max(left, 0)], '\n')+1]
		if len(lines) == 0 {
			return 0, f.rotate()
		}
	}
	n, err := f.file.Write(lines)
	if err != nil {
		n = bytes.LastIndexByte(lines[:n], '\n') + 1
		if f.file.Truncate(f.size+int64(n)) != nil {
			f.close() // open cuts the file
		}
	}
	f.size += int64(n)
	return n, err
}

// reopen opens the file if it is not open, and a new one if somebody has moved or removed it.
func (f *files) reopen() error {
	if f.file != nil {
		there, err := os.Stat(f.path)
		own, ownErr := f.file.Stat()
		if err == nil && ownErr == nil && os.SameFile(there, own) {
			return nil
		}
		f.close()
	}
	return f.open()
}

// rotate gives each file the next number, and starts a new one.
func (f *files) rotate() error {
	f.close()
	for n := filesMax - 2; n >= 0; n-- {
		if err := os.Rename(f.numbered(n), f.numbered(n+1)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	f.prune()
	return f.open()
}

// numbered returns the name of a file. The one that is written has no number.
func (f *files) numbered(n int) string {
	if n == 0 {
		return f.path
	}
	return f.path + "." + strconv.Itoa(n)
}

// prune removes the oldest files of a log that was allowed to be larger before.
func (f *files) prune() {
	var all int64
	for n := 1; n < filesMax; n++ {
		at, err := os.Stat(f.numbered(n))
		if err != nil {
			continue
		}
		if all += at.Size(); all > (filesMax-1)*f.eachMax {
			os.Remove(f.numbered(n))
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
