package watch

import (
	"encoding/binary"
	"math/bits"

	"github.com/balsa-raft/balsa/kv"
)

// Event is one change of a key. It never changes, and many streams share it.
type Event struct {
	Key      string
	Revision int64
	Deleted  bool

	now    []byte // the fields of etcd's mvccpb.Event without prev_kv
	before []byte // the field prev_kv; empty if the key was not there, or no watcher wants it
}

// AppendField appends the event as the field events of etcd's WatchResponse, with the previous value if previous
// is set.
func (e *Event) AppendField(b []byte, previous bool) []byte {
	before := e.before
	if !previous {
		before = nil
	}
	b = append(b, 11<<3|lengthDelimited)
	b = binary.AppendUvarint(b, uint64(len(e.now)+len(before)))
	return append(append(b, e.now...), before...)
}

// fieldBytes is the length of what AppendField appends.
func (e *Event) fieldBytes(previous bool) int {
	n := len(e.now)
	if previous {
		n += len(e.before)
	}
	return 1 + uvarintBytes(uint64(n)) + n
}

// lengthDelimited is the wire type of protocol buffers for strings, bytes and messages.
const lengthDelimited = 2

// encode encodes e, with the previous version if previous is set. Each event has its own memory: in a shared block, a
// small one that a client does not read would keep all its neighbors alive.
func encode(e *kv.Event, previous bool) Event {
	out := Event{Key: e.Key, Revision: e.Now.ModRevision, Deleted: e.Now.Version == 0}
	out.now = make([]byte, 0, encodedBytes(e, false))
	if out.Deleted {
		out.now = append(out.now, 1<<3, 1) // type DELETE; PUT is 0, which is left out
	}
	out.now = appendKeyValue(out.now, 2, e.Key, &e.Now)
	if previous && e.Before.Version != 0 {
		out.before = appendKeyValue(make([]byte, 0, keyValueFieldBytes(e.Key, &e.Before)), 3, e.Key, &e.Before)
	}
	return out
}

// encodedBytes is how many bytes encode makes of e.
func encodedBytes(e *kv.Event, previous bool) int {
	n := keyValueFieldBytes(e.Key, &e.Now)
	if e.Now.Version == 0 {
		n += 2
	}
	if previous && e.Before.Version != 0 {
		n += keyValueFieldBytes(e.Key, &e.Before)
	}
	return n
}

// appendKeyValue appends a field that is an mvccpb.KeyValue.
func appendKeyValue(b []byte, field byte, key string, v *kv.Version) []byte {
	b = append(b, field<<3|lengthDelimited)
	return v.AppendKeyValue(binary.AppendUvarint(b, uint64(keyValueBytes(key, v))), key)
}

// keyValueFieldBytes is the length of what appendKeyValue appends.
func keyValueFieldBytes(key string, v *kv.Version) int {
	n := keyValueBytes(key, v)
	return 1 + uvarintBytes(uint64(n)) + n
}

// keyValueBytes is the length of an mvccpb.KeyValue.
func keyValueBytes(key string, v *kv.Version) (n int) {
	for _, length := range [...]int{len(key), len(v.Value)} {
		if length > 0 {
			n += 1 + uvarintBytes(uint64(length)) + length
		}
	}
	for _, number := range [...]int64{v.CreateRevision, v.ModRevision, v.Version, v.Lease} {
		if number != 0 {
			n += 1 + uvarintBytes(uint64(number))
		}
	}
	return n
}

func uvarintBytes(v uint64) int { return (bits.Len64(v|1) + 6) / 7 }
