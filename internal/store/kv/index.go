package kv

import "github.com/tidwall/btree"

// index maps keys to chains. A hash map serves lookups, which most operations need, and a B-tree serves ordered scans.
// Overwrites and deletes change neither: only a key's first put and its last trim do.
type index struct {
	byKey  map[string]*chain
	sorted btree.Map[string, *chain]

	present int // number of keys that exist at the newest revision
}

// presence returns 1 if a key with this latest version exists, and 0 if it is deleted.
func presence(latest *version) int {
	if latest.tombstone() {
		return 0
	}
	return 1
}

func (x *index) find(key []byte) *chain { return x.byKey[string(key)] }

func (x *index) add(c *chain) {
	x.byKey[c.key] = c
	x.sorted.Set(c.key, c)
}

// load adds a chain whose key is greater than all others. find does not return the chain until finishLoad is called.
func (x *index) load(c *chain) { x.sorted.Load(c.key, c) }

// finishLoad builds the hash map after a series of loads, now that the number of chains is known. Growing the map
// incrementally would take half the time of a restore.
func (x *index) finishLoad() {
	x.byKey = make(map[string]*chain, x.sorted.Len())
	x.ascend("", func(c *chain) bool {
		x.byKey[c.key] = c
		x.present += presence(&c.latest)
		return true
	})
}

func (x *index) remove(c *chain) {
	delete(x.byKey, c.key)
	x.sorted.Delete(c.key)
}

// ascend calls visit with the chains from key on, in order, until it returns false.
func (x *index) ascend(key string, visit func(*chain) bool) {
	x.sorted.Ascend(key, func(_ string, c *chain) bool { return visit(c) })
}
