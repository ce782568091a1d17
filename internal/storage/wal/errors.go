package wal

import (
	"errors"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/raft"
)

var (
	// ErrFailed is wrapped by every error of a log that has stopped because a write, sync or read failed.
	// Unacknowledged batches may or may not be on disk. Close the log; only Open can determine its content.
	ErrFailed = errors.New("log stopped after a failure")
	// ErrClosed is returned by every call once Close has started.
	ErrClosed = errors.New("log closed")
	// ErrCorrupt is wrapped by a *CorruptError: bytes that were durable are corrupt. The member must not vote or
	// acknowledge with this log.
	ErrCorrupt = errors.New("log corrupt")
	// ErrNotFound is returned by Entries for entries that the log does not hold, perhaps because they were superseded
	// or compacted meanwhile. The log remains usable.
	ErrNotFound = errors.New("no such entries")
	// ErrUnsupported is wrapped by Open's error when a newer version of Balsa wrote the log. Open it with that version.
	ErrUnsupported = errors.New("log written by a newer version")
)

// CorruptError says where the log is corrupt and what was lost. It wraps ErrCorrupt.
type CorruptError struct {
	File   string
	Offset int64 // byte offset of the corrupt block, frame or record
	Reason string
	Lost   []Range // what the corrupt bytes are known to have held; empty if that cannot be determined
}

// Range is a range of a group's entries. If First is zero, it stands for the group's term and vote, or its first index,
// instead.
type Range struct {
	Group       raft.GroupID
	First, Last raft.Index
}

func (r Range) String() string {
	if r.First == 0 {
		return fmt.Sprintf("term, vote or first index of group %d", r.Group)
	}
	return fmt.Sprintf("group %d entries %d..%d", r.Group, r.First, r.Last)
}

func (e *CorruptError) Error() string {
	lost := ""
	if len(e.Lost) > 0 {
		rs := make([]string, len(e.Lost))
		for i, r := range e.Lost {
			rs[i] = r.String()
		}
		lost = "; it held " + strings.Join(rs, ", ")
	}
	return fmt.Sprintf("wal: %v: %s at offset %d: %s%s", ErrCorrupt, e.File, e.Offset, e.Reason, lost)
}

func (e *CorruptError) Unwrap() error { return ErrCorrupt }
