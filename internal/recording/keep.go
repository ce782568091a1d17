package recording

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/balsa-raft/balsa/internal/base/abspath"
	"github.com/balsa-raft/balsa/internal/base/osfile"
)

const (
	// PartsInFile is the recommended number of parts per file. Divide the file's size by it to get Options.PartBytes.
	PartsInFile = 8
	// endBytes is the space that a file reserves for its end frame.
	endBytes = 512
	// syncEvery is the fsync interval while the file grows.
	syncEvery = time.Second
)

// Kept describes the file that Keep wrote.
type Kept struct {
	Bytes   int64
	Dropped bool   // older parts were dropped
	Ended   string // why the recording has ended
}

// Keep writes the recording from r to a new file that only its owner can read. When the file would exceed bytesMax, its
// older half is dropped, in whole parts. started is called once the file has the first image.
//
// If r fails before that, no file is left. If r fails later, as when the member crashes, the recording ends there
// without an error.
func Keep(path string, bytesMax int64, r io.Reader, started func()) (Kept, error) {
	frames, err := newFrameReader(r)
	if err != nil {
		return Kept{}, err
	}
	f, err := frames.next()
	if err != nil {
		return Kept{}, err
	}
	k := &fileWriter{path: abspath.Of(path), capacity: bytesMax - endBytes}
	if k.file, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
		return Kept{}, err
	}
	if err := errors.Join(k.write([]byte(preamble)), k.add(f.kind, frames.raw.Bytes())); err != nil {
		return Kept{}, errors.Join(err, k.file.Close(), osfile.Remove(path))
	}
	started()
	if k.Ended, err = k.copyFrames(frames); err == nil {
		err = k.write(frame{kindEnd, []byte(k.Ended[:min(len(k.Ended), endBytes/2)])}.appendTo(nil))
	}
	return k.Kept, errors.Join(err, k.file.Sync(), k.file.Close())
}

type fileWriter struct {
	Kept
	path     string
	capacity int64
	file     *os.File
	parts    []int64 // the start offset of each part
	synced   time.Time
}

func (k *fileWriter) copyFrames(frames *frameReader) (ended string, err error) {
	for {
		f, err := frames.next()
		if err != nil {
			return err.Error(), nil
		}
		if f.kind == kindEnd {
			return string(f.body), nil
		}
		if err := k.add(f.kind, frames.raw.Bytes()); err != nil {
			return "", err
		}
	}
}

func (k *fileWriter) add(kind byte, raw []byte) error {
	for k.Bytes+int64(len(raw)) > k.capacity {
		if len(k.parts) < 2 {
			return fmt.Errorf("a file of %d bytes is too small for this member's state", k.capacity+endBytes)
		}
		if err := k.dropOld(); err != nil {
			return err
		}
	}
	if kind == kindImage {
		k.parts = append(k.parts, k.Bytes)
	}
	if err := k.write(raw); err != nil || time.Since(k.synced) < syncEvery {
		return err
	}
	k.synced = time.Now()
	return k.file.Sync()
}

func (k *fileWriter) write(b []byte) error {
	n, err := k.file.Write(b)
	k.Bytes += int64(n)
	return err
}

// dropOld copies the newer parts to a temporary file and renames it, so that path is always a valid recording.
func (k *fileWriter) dropOld() error {
	k.parts = k.parts[1:]
	for len(k.parts) > 1 && k.Bytes-k.parts[1] >= k.capacity/2 {
		k.parts = k.parts[1:]
	}
	next, err := os.CreateTemp(filepath.Dir(k.path), filepath.Base(k.path)+".*.tmp")
	if err != nil {
		return err
	}
	if _, err = next.WriteString(preamble); err == nil {
		_, err = io.Copy(next, io.NewSectionReader(k.file, k.parts[0], k.Bytes-k.parts[0]))
	}
	if err = errors.Join(err, next.Sync(), next.Close()); err == nil {
		k.file.Close() // Windows cannot rename an open file
		err = osfile.Rename(next.Name(), k.path)
	}
	if err != nil {
		return errors.Join(err, osfile.Remove(next.Name()))
	}
	droppedBytes := k.parts[0] - int64(len(preamble))
	for i := range k.parts {
		k.parts[i] -= droppedBytes
	}
	k.Bytes, k.Dropped = k.Bytes-droppedBytes, true
	k.file, err = os.OpenFile(k.path, os.O_RDWR|os.O_APPEND, 0)
	return err
}
