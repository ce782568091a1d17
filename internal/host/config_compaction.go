package host

import "time"

// CompactionOptions control when the log is compacted. The zero value selects the defaults.
type CompactionOptions struct {
	// LogBytes is the minimum growth of the log between two snapshots; 64 MiB by default. If the last snapshot was
	// larger, its size counts instead. So a large state is not rewritten for a few commands, and the log never grows
	// much beyond the state (§5.1.2). Metadata-only snapshots come after 8 MiB at the latest (Features.KeepsAlone).
	LogBytes int64
	// TailBytes is how much of the log before a snapshot is kept; 16 MiB by default. A member that was away
	// briefly then needs no snapshot.
	TailBytes int64
	// TailEntries, if set, is how many of the last entries are kept in any case.
	TailEntries uint64
	// ChunkBytes, if set, bounds how much of a snapshot one message carries, and four times as much may be in flight.
	// By default both follow the link: chunks have 8 to 256 KiB, and 32 KiB to 6 MiB are in flight.
	ChunkBytes int
	// BytesPerSecond limits the rate at which snapshots are sent. By default the limit grows while commits are fast,
	// and is at least 16 MiB and eight times the growth of the log.
	BytesPerSecond int64
	// EntryBytesPerSecond limits the rate at which old entries are read for lagging members. By default the limit
	// grows likewise, and is at least 8 MiB. In both cases it is at least twice the growth of the log.
	EntryBytesPerSecond int64
	// SharedTimes bounds the WAL of all groups on disk to about this multiple of LogBytes; by default there is no
	// bound. To stay within it, the groups with the largest logs take snapshots early, and keep no tail: see
	// preparer_limit.go.
	SharedTimes int64
	// Entries, if set, also triggers a snapshot once a command is that many entries after the newest one.
	Entries uint64
	// Interval, if set, also triggers a snapshot that long after the first command that is not in the newest one.
	Interval time.Duration
	// Compress compresses the full snapshots that this member writes.
	Compress bool
}

func (o CompactionOptions) sharedBytes() int64 { return o.SharedTimes * o.LogBytes }

func (o CompactionOptions) withDefaults() CompactionOptions {
	if o.LogBytes == 0 {
		o.LogBytes = 64 << 20
	}
	if o.TailBytes == 0 {
		o.TailBytes = 16 << 20
	}
	return o
}
