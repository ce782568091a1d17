package kv

import (
	"iter"
	"sort"
)

// version is the state of a key after one change. Once it is in a chain, it and its value are immutable.
type version struct {
	value  []byte
	create int64 // revision of the put that created the key; zero in a tombstone
	mod    int64 // revision of the change
	number int64 // etcd's version: 1 at creation, incremented by each put; zero in a tombstone
	lease  int64
	sub    int32 // sub-revision: the index of the change within its revision
	// unloaded is the length of a value that has not been read from disk. If it is not zero, value is nil.
	unloaded int32
}

func (v *version) tombstone() bool { return v.number == 0 }

// length returns the length of the value, whether it is loaded or not.
func (v *version) length() int { return len(v.value) + int(v.unloaded) }

// position identifies a change in the history by its revision and sub-revision. No two versions have the same position.
type position struct {
	mod int64
	sub int32
}

func (m position) next() position { return position{m.mod, m.sub + 1} }

func (m position) before(n position) bool { return m.mod < n.mod || m.mod == n.mod && m.sub < n.sub }

func (v *version) position() position { return position{v.mod, v.sub} }

func (v *version) before(m position) bool { return v.position().before(m) }

// bytes returns the version's contribution to Store.Size.
func (v *version) bytes() int64 { return versionBytes + int64(len(v.value)) }

// versionBytes and chainBytes are the approximate memory overhead of a version and of a key.
const (
	versionBytes = 80
	chainBytes   = 160
)

// chain is a key with its versions. The latest is stored inline, because most keys have only one, and most reads
// want that one.
type chain struct {
	key    string
	latest version
	older  history
}

// newest returns the newest version that is not newer than the revision, which may be a tombstone. It is nil if
// there is none.
func (c *chain) newest(revision int64) *version {
	if c.latest.mod <= revision {
		return &c.latest
	}
	return c.older.newest(revision)
}

// at returns the version that a read at the revision sees, or nil if the key does not exist there.
func (c *chain) at(revision int64) *version {
	v := c.newest(revision)
	if v == nil || v.tombstone() {
		return nil
	}
	return v
}

// push makes v the latest version.
func (c *chain) push(v version) {
	if c.latest.mod != 0 {
		c.older.push(c.latest)
	}
	c.latest = v
}

// oldest returns the oldest version that is still held.
func (c *chain) oldest() *version {
	if len(c.older.blocks) > 0 {
		return &c.older.blocks[0][0]
	}
	return &c.latest
}

// from yields the versions at or after a position, oldest first.
func (c *chain) from(m position) iter.Seq[*version] {
	return func(yield func(*version) bool) {
		block, i := c.older.seek(m)
		for ; block < len(c.older.blocks); block, i = block+1, 0 {
			for versions := c.older.blocks[block]; i < len(versions); i++ {
				if !yield(&versions[i]) {
					return
				}
			}
		}
		if !c.latest.before(m) {
			yield(&c.latest)
		}
	}
}

// firstKept returns the position from which versions survive a compaction at the revision. Earlier versions are
// obsolete, whether they have been freed or not.
func (c *chain) firstKept(compacted int64) position {
	v := c.newest(compacted)
	switch {
	case v == nil:
		return position{}
	case v.tombstone() && v.mod < compacted:
		return v.position().next()
	}
	return v.position()
}

// trim drops versions that no read at floor or later sees. It keeps a tombstone that a read at floor finds. It stops
// after about limit versions, so more may remain.
func (c *chain) trim(floor int64, limit int) (freed int64, versions int) {
	if c.latest.mod <= floor {
		return c.older.dropUpTo(len(c.older.blocks), 0, limit)
	}
	return c.older.trim(floor, limit)
}

// history holds the superseded versions of a key, in ascending order. They are stored in blocks, so that adding or
// dropping a version moves little memory, even if the key has millions.
type history struct {
	blocks [][]version // none is empty
	bytes  int64       // total size, cached because a key may have millions of versions
}

const versionsPerBlock = 512

func (h *history) push(v version) {
	last := len(h.blocks) - 1
	if last < 0 || len(h.blocks[last]) >= versionsPerBlock {
		h.blocks = append(h.blocks, nil)
		last++
	}
	h.blocks[last] = append(h.blocks[last], v)
	h.bytes += v.bytes()
}

// find locates the newest version at or before the revision. It returns false if there is none.
func (h *history) find(revision int64) (block, i int, ok bool) {
	block = sort.Search(len(h.blocks), func(i int) bool { return h.blocks[i][0].mod > revision }) - 1
	if block < 0 {
		return 0, 0, false
	}
	versions := h.blocks[block]
	i = sort.Search(len(versions), func(i int) bool { return versions[i].mod > revision }) - 1
	return block, i, true
}

// seek locates the oldest version at or after a position. If there is none, block is len(h.blocks).
func (h *history) seek(m position) (block, i int) {
	block = sort.Search(len(h.blocks), func(i int) bool {
		versions := h.blocks[i]
		return !versions[len(versions)-1].before(m)
	})
	if block < len(h.blocks) {
		versions := h.blocks[block]
		i = sort.Search(len(versions), func(i int) bool { return !versions[i].before(m) })
	}
	return block, i
}

func (h *history) newest(revision int64) *version {
	block, i, ok := h.find(revision)
	if !ok {
		return nil
	}
	return &h.blocks[block][i]
}

// trim drops the versions that precede the newest one at or before floor: see chain.trim.
func (h *history) trim(floor int64, limit int) (freed int64, versions int) {
	block, i, ok := h.find(floor)
	if !ok {
		return 0, 0
	}
	return h.dropUpTo(block, i, limit)
}

// dropUpTo drops the versions before index i of a block. If there are more than limit, it drops only as many whole
// blocks as are needed to reach the limit.
func (h *history) dropUpTo(block, i, limit int) (freed int64, versions int) {
	n := 0
	for ; n < block && versions < limit; n++ {
		versions += len(h.blocks[n])
	}
	if freed = h.dropBlocks(n); versions < limit {
		freed, versions = freed+h.dropFirst(i), versions+i
	}
	return freed, versions
}

// dropBlocks drops the first n blocks.
func (h *history) dropBlocks(n int) (freed int64) {
	for _, block := range h.blocks[:n] {
		freed += bytesOf(block)
	}
	clear(h.blocks[:n]) // otherwise the backing array would keep them alive
	h.blocks = h.blocks[n:]
	if len(h.blocks) == 0 {
		h.blocks = nil
	}
	h.bytes -= freed
	return freed
}

// dropFirst drops the first n versions of the first block.
func (h *history) dropFirst(n int) (freed int64) {
	if n == 0 {
		return 0
	}
	block := h.blocks[0]
	if n == len(block) {
		return h.dropBlocks(1)
	}
	freed = bytesOf(block[:n])
	h.bytes -= freed
	if rest := block[n:]; len(rest) <= n {
		h.blocks[0] = append(make([]version, 0, len(rest)), rest...)
	} else {
		clear(block[:n]) // as in dropBlocks
		h.blocks[0] = rest
	}
	return freed
}

func bytesOf(versions []version) (n int64) {
	for i := range versions {
		n += versions[i].bytes()
	}
	return n
}
