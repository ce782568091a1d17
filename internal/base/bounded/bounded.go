// Package bounded reads files and streams into memory, up to a limit. Without one, a wrong path, a corrupt file or an
// endless pipe would take all memory.
package bounded

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// The limits of the kinds of input that several packages read. A larger input is rejected.
const (
	// PasswordBytesMax bounds a password, in a file or on standard input.
	PasswordBytesMax = 64 << 10
	// KeyBytesMax bounds a file with signing keys, encryption keys or credentials.
	KeyBytesMax = 1 << 20
	// CertificateBytesMax bounds a file with certificates, their keys, or CRLs.
	CertificateBytesMax = 16 << 20
	// NoteBytesMax bounds a file in which Balsa keeps a path, a message or a few numbers.
	NoteBytesMax = 1 << 20
	// ManifestBytesMax bounds a MANIFEST of Pebble, which starts a new one after about 32 MiB.
	ManifestBytesMax = 128 << 20
)

// ErrTooLarge is matched by the error for an input that exceeds its limit.
var ErrTooLarge = errors.New("the input is too large")

type tooLargeError struct {
	name     string
	bytesMax int
}

func (e tooLargeError) Is(target error) bool { return target == ErrTooLarge }

func (e tooLargeError) Error() string {
	if e.bytesMax >= 1<<20 {
		return fmt.Sprintf("%s has more than %d MiB", e.name, e.bytesMax>>20)
	}
	return fmt.Sprintf("%s has more than %d KiB", e.name, e.bytesMax>>10)
}

// NewReader returns a reader that fails if r has more than bytesMax bytes. io.LimitReader would end there silently, and
// the caller would take a part of the input for the whole. name is the subject of the error.
func NewReader(r io.Reader, name string, bytesMax int) io.Reader {
	return &reader{from: r, left: bytesMax, tooLarge: tooLargeError{name, bytesMax}}
}

type reader struct {
	from     io.Reader
	left     int // negative once the limit is exceeded
	tooLarge error
}

func (r *reader) Read(b []byte) (int, error) {
	if r.left < 0 {
		return 0, r.tooLarge
	}
	n, err := r.from.Read(b[:min(len(b), r.left+1)])
	r.left -= n
	if r.left < 0 {
		return n - 1, r.tooLarge
	}
	return n, err
}

// chunkBytesMax bounds a buffer for a stream of unknown size. A longer stream gets more of them: growing one buffer
// would take several times the limit before the input is rejected.
const chunkBytesMax = 1 << 20

// ReadAll is io.ReadAll for at most bytesMax bytes. size is the expected size, or 0 if that is unknown. If it exceeds
// the limit, nothing is read.
func ReadAll(r io.Reader, name string, size int64, bytesMax int) ([]byte, error) {
	if size > int64(bytesMax) {
		return nil, tooLargeError{name, bytesMax}
	}
	r = NewReader(r, name, bytesMax)
	var full [][]byte
	chunk := make([]byte, 0, max(size, 0)+bytes.MinRead) // with space for the read that finds the end
	for {
		n, err := r.Read(chunk[len(chunk):cap(chunk)])
		chunk = chunk[:len(chunk)+n]
		switch {
		case errors.Is(err, ErrTooLarge):
			return nil, err
		case err == io.EOF:
			return join(full, chunk), nil
		case err != nil:
			return join(full, chunk), err
		case len(chunk) == cap(chunk):
			full = append(full, chunk)
			chunk = make([]byte, 0, min(2*len(chunk), chunkBytesMax))
		}
	}
}

func join(full [][]byte, last []byte) []byte {
	if len(full) == 0 {
		return last
	}
	return bytes.Join(append(full, last), nil)
}

// ReadFile is os.ReadFile for at most bytesMax bytes.
func ReadFile(path string, bytesMax int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var size int64
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		size = info.Size()
	}
	b, err := ReadAll(f, path, size, bytesMax)
	if errors.Is(err, ErrTooLarge) {
		return nil, fmt.Errorf("%w, the limit for this kind of file: check the path, or replace the file", err)
	}
	return b, err
}

// ReadLine is r.ReadString('\n') for at most bytesMax bytes.
func ReadLine(r *bufio.Reader, name string, bytesMax int) (string, error) {
	var parts []string
	for size := 0; ; {
		part, err := r.ReadSlice('\n')
		size += len(part)
		if size > bytesMax {
			return "", tooLargeError{name, bytesMax}
		}
		parts = append(parts, string(part))
		if err != bufio.ErrBufferFull {
			return strings.Join(parts, ""), err
		}
	}
}
