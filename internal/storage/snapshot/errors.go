package snapshot

import (
	"errors"
	"fmt"
)

var (
	// ErrCorrupt is wrapped by a *CorruptError: a file differs from what was written.
	ErrCorrupt = errors.New("snapshot corrupt")
	// ErrUnsupported is returned for a snapshot that a newer version of Balsa wrote. The file is left unchanged: use
	// that version.
	ErrUnsupported = errors.New("snapshot written by a newer version")
	// ErrNotFound is returned for a snapshot that the store does not have, perhaps because it was pruned: call Latest.
	ErrNotFound = errors.New("no such snapshot")
	// ErrExists is returned by Create and Receive if the snapshot already exists: use it.
	ErrExists = errors.New("snapshot exists")
	// ErrBusy is returned by Create and Receive while another caller is writing, receiving or removing the same
	// snapshot. It lasts long only for a pruned snapshot that is still being read; otherwise it ends when that caller
	// finishes.
	ErrBusy = errors.New("snapshot in use")
	// ErrOffset is returned by Receiver.Write for data that does not start at Offset or exceeds the size. Nothing was
	// written, and the Receiver remains usable: resend from its Offset.
	ErrOffset = errors.New("chunk out of order")
	// ErrIncomplete is returned by Receiver.Commit while bytes are missing. The Receiver remains usable: send them.
	ErrIncomplete = errors.New("snapshot not completely received")
	// ErrClosed is returned by calls on a Writer, Reader or Receiver after Commit, Abort or Close.
	ErrClosed = errors.New("already closed")
)

// CorruptError locates corruption in a complete or partially received snapshot. It wraps ErrCorrupt.
type CorruptError struct {
	File   string
	Offset int64 // byte offset of the corrupt header, block or trailer
	Reason string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("snapshot: %v: %s at offset %d: %s", ErrCorrupt, e.File, e.Offset, e.Reason)
}

func (e *CorruptError) Unwrap() error { return ErrCorrupt }
