package disk

import (
	"sync"

	"github.com/balsa-raft/balsa/kv"
)

// numbers is what is known of the newest versions of keys but their values, for the keys that were written
// lately. A put has to know the version before it, and to read that from files would be most of its work.
//
// Tombstones are not in it: a trim removes them.
type numbers struct {
	mu    sync.Mutex
	table numberTable
}

// numbersBytesMax is for the numbers that are kept in memory. That is about 1.5 million keys of 16 bytes.
const numbersBytesMax = 80 << 20

func newNumbers(bytesMax int64) numbers { return numbers{table: newNumberTable(bytesMax)} }

// commit is called once Pebble has a batch, and before a reader is made at its revision.
func (n *numbers) commit(changes []kv.DiskChange) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i := range changes {
		if c := &changes[i]; c.Now.Version.Version > 0 && len(c.Key) <= numberKeyMax {
			n.table.set(c.Key, &c.Now)
		} else {
			n.table.forget(c.Key)
		}
	}
}

// find returns the newest version of a key, without its value, if it is known and not newer than the revision.
func (n *numbers) find(key string, revision int64) (v kv.Stored, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.table.find(key, &v) || v.ModRevision > revision {
		return kv.Stored{}, false
	}
	return v, true
}
