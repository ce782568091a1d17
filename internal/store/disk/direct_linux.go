package disk

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"

	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
)

// directAlignment is what O_DIRECT requires of offsets and lengths.
const directAlignment = 4096

// directFile reads with O_DIRECT. Dropping the file from the page cache instead would slow down the clients' reads.
type directFile struct {
	file *os.File
	buf  []byte // allocated with mmap, so that it is aligned
}

// openDirect fails if the file system does not support direct reads.
func openDirect(name string) (checkpoint.Content, error) {
	file, err := os.OpenFile(name, os.O_RDONLY|syscall.O_DIRECT, 0)
	if err != nil {
		return nil, err
	}
	buf, err := syscall.Mmap(-1, 0, pebblefmt.VerifyBytes+directAlignment, syscall.PROT_READ|syscall.PROT_WRITE,
		syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	f := &directFile{file, buf}
	if _, err := f.ReadAt(make([]byte, 1), 0); errors.Is(err, syscall.EINVAL) {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (f *directFile) ReadAt(b []byte, offset int64) (n int, err error) {
	for n < len(b) {
		at := offset + int64(n)
		skip := int(at & (directAlignment - 1))
		length := min(len(f.buf), (skip+len(b)-n+directAlignment-1)&^(directAlignment-1))
		// os.File.ReadAt would continue a short read at an unaligned offset.
		switch got, err := syscall.Pread(int(f.file.Fd()), f.buf[:length], at-int64(skip)); {
		case err == syscall.EINTR:
		case err != nil:
			return n, &fs.PathError{Op: "read", Path: f.file.Name(), Err: err}
		case got <= skip:
			return n, io.EOF
		default:
			n += copy(b[n:], f.buf[skip:got])
		}
	}
	return n, nil
}

func (f *directFile) Close() error { return errors.Join(syscall.Munmap(f.buf), f.file.Close()) }
