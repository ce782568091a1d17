package kv

import "github.com/tidwall/btree"

// changedKeys is the keys that were changed since the last commit to the disk. Few batches need them in their order, so
// they are sorted only then.
type changedKeys struct {
	byKey  map[string]*chain
	all    []*chain                  // in the order of their first change
	sorted btree.Map[string, *chain] // the first ones of all
}

// emptied returns none, with the memory of these.
func (x *changedKeys) emptied() changedKeys {
	if x.byKey == nil {
		return changedKeys{byKey: map[string]*chain{}}
	}
	clear(x.byKey)
	clear(x.all)
	return changedKeys{byKey: x.byKey, all: x.all[:0]}
}

func (x *changedKeys) find(key []byte) *chain { return x.byKey[string(key)] }

// add adds a key, unless it is there.
func (x *changedKeys) add(c *chain) {
	if x.byKey[c.key] == nil {
		x.byKey[c.key], x.all = c, append(x.all, c)
	}
}

// ascend calls visit with the chains from key on, in order, until it returns false.
func (x *changedKeys) ascend(key string, visit func(*chain) bool) {
	for _, c := range x.all[x.sorted.Len():] {
		x.sorted.Set(c.key, c)
	}
	x.sorted.Ascend(key, func(_ string, c *chain) bool { return visit(c) })
}
