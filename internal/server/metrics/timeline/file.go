package timeline

import (
	"errors"
	"io"
	"io/fs"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// fileName is the history's file in the data directory.
const fileName = datadir.TimelineName

const (
	// flushInterval bounds the points that a crash loses. Events are written at once.
	flushInterval = 10 * time.Second
	// idleFlushInterval replaces it for an idle member. Each write makes the file system flush its journal.
	idleFlushInterval = 5 * time.Minute
	// retryInterval is the pause after a failed write. A full disk would otherwise get a rewrite for each event.
	retryInterval = time.Minute
	// appendedBytesMax bounds the bytes appended to the file. It is then rewritten without the evicted points and
	// events.
	appendedBytesMax = 512 << 10
	// fileBytesMax bounds what is read of the file. The rest is ignored.
	fileBytesMax = 4 << 20
	// pendingBytesMax bounds the records that wait for the disk. Beyond it they are dropped, and the file is rewritten
	// from memory once the disk responds.
	pendingBytesMax = 64 << 10
)

// storage is the file. Tests replace it with one that fails or hangs.
type storage interface {
	read() ([]byte, error)
	append(records []byte) error
	replace(file []byte) error
}

// writer copies the history to its file. It runs in its own goroutine, which is the only one that a hung disk blocks.
type writer struct {
	*Recorder
	appended int  // bytes since the last rewrite
	stale    bool // the file is missing, torn or incomplete, so appending would not help
	failing  bool
	idleAt   time.Time // time of the last write, if the member was idle then
}

// persist loads the file, and then writes to it until stop is closed. It writes nothing before the member is ready or
// has run for flushInterval, because a failed start must leave the data directory unchanged.
func (r *Recorder) persist(ready, stop <-chan struct{}) {
	w := &writer{Recorder: r}
	w.load()
	select {
	case <-ready:
	case <-time.After(flushInterval):
	case <-stop:
		select {
		case <-ready:
		default:
			return
		}
	}
	w.flush()
	for {
		wake, pause := r.wake, flushInterval
		if w.failing {
			wake, pause = nil, retryInterval
		}
		select {
		case <-wake:
			w.flush()
		case <-time.After(pause):
			if w.isDue() {
				w.flush()
			}
		case <-stop:
			w.flush()
			return
		}
	}
}

// isDue reports whether the new points should be written. They wait only if the file shows an idle member too, because
// the next start infers from it how late a crash may have been.
func (w *writer) isDue() bool {
	return w.failing || !w.isIdle() || time.Since(w.idleAt) >= idleFlushInterval
}

func (w *writer) isIdle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.tiers.isIdle()
}

func (w *writer) load() {
	file, err := w.file.read()
	past, intact := decode(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		w.config.Logger.Warn("failed to read the metrics history; starting a new one", "error", err)
	case !intact: // normal after a power failure, because appends are not synced
		w.config.Logger.Debug("discarded the torn or corrupt end of the metrics history", "file", fileName)
	}
	w.stale, w.appended = !intact, max(len(file)-len(past.encode()), 0)
	w.restore(past)
}

func (w *writer) flush() {
	w.idleAt = time.Time{}
	if w.isIdle() {
		w.idleAt = time.Now()
	}
	data, whole := w.unwritten(w.stale || w.appended > appendedBytesMax)
	var err error
	switch {
	case whole:
		w.appended, err = 0, w.file.replace(data)
	case len(data) > 0:
		w.appended, err = w.appended+len(data), w.file.append(data)
	}
	if err != nil && !w.failing {
		w.config.Logger.Warn("failed to write the metrics history; will retry", "error", err)
	}
	w.stale, w.failing = err != nil, err != nil
}

// diskFile is the storage in a data directory.
type diskFile struct {
	files vfs.FS
	name  string
}

func (d diskFile) read() ([]byte, error) {
	f, err := d.files.Open(d.name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(f, 0, fileBytesMax))
}

func (d diskFile) append(records []byte) error {
	f, err := d.files.Open(d.name)
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err == nil {
		_, err = f.WriteAt(records, size)
	}
	return errors.Join(err, f.Close())
}

func (d diskFile) replace(file []byte) error {
	temporary := d.name + ".new"
	d.files.Remove(temporary) // a crash may have left it, and Create would fail
	f, err := d.files.Create(temporary)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(file, 0)
	if err == nil && d.exists() {
		err = f.Sync() // or a power failure could replace a day of history with an empty file
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = d.files.Rename(temporary, d.name)
	}
	if err != nil {
		d.files.Remove(temporary) // a full disk needs the space
	}
	return err
}

func (d diskFile) exists() bool {
	f, err := d.files.Open(d.name)
	if err == nil {
		f.Close()
	}
	return !errors.Is(err, fs.ErrNotExist)
}
