package kv

import "sort"

// tail holds the newest changes of the store: those not yet written, and those that followers have not read. It
// is append-only, so a reader needs the lock only to locate changes.
type tail struct {
	blocks []tailBlock // in order; none is empty
	from   int64       // the first revision whose changes are all here
	bytes  int
}

type tailBlock struct {
	changes []keyChange
	bytes   int
}

// keyChange is a new version of a key, and the previous version, whose value may not be loaded. before.mod is 0 if
// there was no previous version.
type keyChange struct {
	key         string
	now, before version
}

const (
	// A block is freed as a whole, so it is small.
	tailBlockChanges, tailBlockBytes = 128, 256 << 10
	// The tail retains tailBytesMin even if all is written, and up to tailBytesMax for a follower that lags.
	tailBytesMin, tailBytesMax = 512 << 10, 8 << 20
)

func (c *keyChange) bytes() int { return 200 + len(c.key) + len(c.now.value) + len(c.before.value) }

// toDiskChange converts the change to a DiskChange.
func (c *keyChange) toDiskChange() DiskChange {
	change := DiskChange{Key: c.key, Now: c.now.stored()}
	if !c.before.tombstone() {
		change.Before = c.before.stored()
		change.Before.Value = nil
	}
	return change
}

func (b *tailBlock) last() position { return b.changes[len(b.changes)-1].now.position() }

// search returns the index of the first change at or after a position.
func (b *tailBlock) search(m position) int {
	return sort.Search(len(b.changes), func(i int) bool { return !b.changes[i].now.before(m) })
}

func (t *tail) add(c *keyChange) {
	n := len(t.blocks)
	if n == 0 || len(t.blocks[n-1].changes) == tailBlockChanges || t.blocks[n-1].bytes >= tailBlockBytes {
		t.blocks, n = append(t.blocks, tailBlock{changes: make([]keyChange, 0, tailBlockChanges)}), n+1
	}
	b := &t.blocks[n-1]
	b.changes, b.bytes, t.bytes = append(b.changes, *c), b.bytes+c.bytes(), t.bytes+c.bytes()
}

// search returns the index of the first block with a change at or after a position.
func (t *tail) search(m position) int {
	return sort.Search(len(t.blocks), func(i int) bool { return !t.blocks[i].last().before(m) })
}

// at returns the change at a position, or nil.
func (t *tail) at(m position) *keyChange {
	if i := t.search(m); i < len(t.blocks) {
		if c := &t.blocks[i].changes[t.blocks[i].search(m)]; c.now.position() == m {
			return c
		}
	}
	return nil
}

// loadValue fills in a version's unloaded value from the tail, and reports whether it did.
func (t *tail) loadValue(v *version) bool {
	if v.unloaded == 0 {
		return false
	}
	c := t.at(v.position())
	if c != nil {
		*v = c.now
	}
	return c != nil
}

// between appends the changes in [from, end) to blocks.
func (t *tail) between(blocks [][]keyChange, from, end position) [][]keyChange {
	for i := t.search(from); i < len(t.blocks) && t.blocks[i].changes[0].now.before(end); i++ {
		if b := &t.blocks[i]; from.before(end) {
			blocks = append(blocks, b.changes[b.search(from):b.search(end)])
		}
	}
	return blocks
}

// trim frees old changes, but none at or after unwritten. A follower has read up to the revision followed.
func (t *tail) trim(unwritten position, followed int64) {
	for ; t.bytes > tailBytesMin; t.blocks = t.blocks[1:] {
		last := t.blocks[0].last()
		if !last.before(unwritten) || last.mod > followed && t.bytes <= tailBytesMax {
			return
		}
		t.bytes, t.from = t.bytes-t.blocks[0].bytes, last.mod+1
		t.blocks[0] = tailBlock{} // otherwise the backing array would keep it alive
	}
}
