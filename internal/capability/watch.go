package capability

import "github.com/balsa-raft/balsa/internal/store/keyvalue"

// Hub is what a *watch.Hub offers, through package private. Stream is *watch.Stream.
type Hub[Stream any] interface {
	// Notified returns the revision up to which the streams have been woken for their events. It takes no lock, because
	// a hub that has fallen behind holds that while it reads the disk.
	Notified() int64
	// ReadInBackground makes the hub and its streams read the store in goroutines. Call it before the first stream is
	// created.
	ReadInBackground()
	// IsReading reports whether a watcher of the stream waits for such a read, which wakes the stream when it ends.
	IsReading(Stream) bool
	// ChargeTo makes a new stream take the hub's budget through another one, which knows the stream's client.
	ChargeTo(Stream, EventBudget)
}

// EventBudget is the part of watch.Budget that a stream charges.
type EventBudget interface {
	Take(bytes int64) bool
	Give(bytes int64)
}

// LazyFollower is a kv.Follower that can leave previous values on the disk.
type LazyFollower[Event any] interface {
	// NextLazily is Next, but reads no previous value from the disk. unread is the length of a value that the event
	// lacks for that reason. If there is one, values can read it, and the caller must close values.
	NextLazily(previous func(key string) bool, visit func(e *Event, unread int)) (
		revision int64, values PinnedValues, err error)
}

// PinnedValues reads values that no compaction or restore removes until it is closed.
type PinnedValues interface {
	// Read fills in the Value of each version. It is safe for concurrent use.
	Read(values []UnreadValue) error
	Close()
}

// UnreadValue is a version of a key that lacks its value.
type UnreadValue struct {
	Key     string
	Version *keyvalue.Version
	Length  int
}
