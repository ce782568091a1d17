package watch

import (
	"github.com/balsa-raft/balsa/internal/store/keyvalue"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Event is one change of a key. In a Response it is immutable. It shares its values with the store, and with many
// streams.
type Event struct {
	Key      string
	Revision int64
	Deleted  bool

	nowBytes, beforeBytes int32 // encoded sizes: of mvccpb.Event without prev_kv, and of prev_kv
	now                   *keyvalue.Version
	before                *keyvalue.Version // nil if the key did not exist, or no watcher wants it
	load                  *valueLoad        // if not nil, before has its value once this is done
}

// newEvent converts a store event, with the previous version if previous is set. The versions are allocated separately:
// otherwise a small one that a client has not read would keep a large one alive.
func newEvent(e *kv.Event, previous bool) Event {
	out := Event{Key: e.Key, Revision: e.Now.ModRevision, Deleted: e.Now.Version == 0}
	out.now, out.nowBytes = new(e.Now), int32(encodedBytes(e, false))
	if previous && e.Before.Version != 0 {
		out.before = new(e.Before)
		out.beforeBytes = int32(keyvalue.FieldBytes(len(e.Key), out.before))
	}
	return out
}

// convert is newEvent, with the size that the event will have after its load.
func (e *freshEvent) convert(previous bool) Event {
	out := newEvent(&e.Event, previous)
	if e.loadFor != nil {
		out.beforeBytes = int32(keyvalue.FieldBytesFor(len(e.Key), e.unreadBytes, out.before))
	}
	return out
}

// AppendField appends the event, encoded as the events field of etcd's WatchResponse, with the previous value if
// previous is set.
func (e *Event) AppendField(b []byte, previous bool) []byte {
	if b = keyvalue.AppendHeader(b, 11, e.bytes(previous)); e.Deleted {
		b = append(b, 1<<3, 1) // type DELETE; PUT is 0, which is left out
	}
	if b = keyvalue.AppendField(b, 2, e.Key, e.now); previous && e.before != nil {
		b = keyvalue.AppendField(b, 3, e.Key, e.before)
	}
	return b
}

// fieldBytes is the length of what AppendField appends.
func (e *Event) fieldBytes(previous bool) int { return keyvalue.WithHeader(e.bytes(previous)) }

// bytes is the length of the mvccpb.Event.
func (e *Event) bytes(previous bool) int {
	if previous {
		return int(e.nowBytes) + int(e.beforeBytes)
	}
	return int(e.nowBytes)
}

// encodedBytes is Event.bytes for the result of newEvent.
func encodedBytes(e *kv.Event, previous bool) int {
	n := keyvalue.FieldBytes(len(e.Key), &e.Now)
	if e.Now.Version == 0 {
		n += 2
	}
	if previous && e.Before.Version != 0 {
		n += keyvalue.FieldBytes(len(e.Key), &e.Before)
	}
	return n
}
