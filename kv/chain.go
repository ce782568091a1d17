package kv

import (
	"iter"
	"sort"
)

// version is what one change made of a key. Once it is in a chain it never changes, nor do the bytes of its value.
type version struct {
	value  []byte
	create int64 // revision of the put that created the key; zero in a tombstone
	mod    int64 // revision of the change
	number int64 // etcd's version: 1 at creation, one more with each put; zero says that this is a tombstone
	lease  int64
	sub    int32 // which change of its revision, from 0
	// elsewhere is how many bytes the value has if it is on disk only, and was not read. Then value is nil.
	elsewhere int32
}

func (v *version) tombstone() bool { return v.number == 0 }

// length is that of the value, whether it was read or not.
func (v *version) length() int { return len(v.value) + int(v.elsewhere) }

// moment says when a version was made: at which revision, and by which change of that revision. No two versions
// have the same moment.
type moment struct {
	mod int64
	sub int32
}

func (m moment) next() moment { return moment{m.mod, m.sub + 1} }

func (m moment) before(n moment) bool { return m.mod < n.mod || m.mod == n.mod && m.sub < n.sub }

func (v *version) moment() moment { return moment{v.mod, v.sub} }

func (v *version) before(m moment) bool { return v.moment().before(m) }

// bytes is what the version counts for in Store.Size.
func (v *version) bytes() int64 { return versionBytes + int64(len(v.value)) }

// versionBytes and chainBytes are about how much memory a version and a key take besides the bytes of the value
// and the key.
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

// from yields the versions that were made at the moment or later, oldest first.
func (c *chain) from(m moment) iter.Seq[*version] {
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

// firstKept returns the moment from which on versions are part of the store's state after a compaction at the
// revision. Earlier versions are superfluous, whether they have been freed or not.
func (c *chain) firstKept(compacted int64) moment {
	v := c.newest(compacted)
	switch {
	case v == nil:
		return moment{}
	case v.tombstone() && v.mod < compacted:
		return v.moment().next()
	}
	return v.moment()
}

// trim drops versions that no read at floor or later sees. It keeps a tombstone if that is what a read at floor
// finds. It stops when it has dropped enough versions, and then there may be more to drop.
func (c *chain) trim(floor int64, enough int) (freed int64, versions int) {
	if c.latest.mod <= floor {
		return c.older.dropUpTo(len(c.older.blocks), 0, enough)
	}
	return c.older.trim(floor, enough)
}

// history is the versions of a key that have been superseded, in ascending order. They are in blocks, so that
// little has to be moved when a version is added to, or dropped from, a key that has millions.
type history struct {
	blocks [][]version // none is empty
	bytes  int64       // of all versions; adding them up would take long for a key that has millions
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

// find returns the position of the newest version that is not newer than the revision, and false if there is none.
func (h *history) find(revision int64) (block, i int, ok bool) {
	block = sort.Search(len(h.blocks), func(i int) bool { return h.blocks[i][0].mod > revision }) - 1
	if block < 0 {
		return 0, 0, false
	}
	versions := h.blocks[block]
	i = sort.Search(len(versions), func(i int) bool { return versions[i].mod > revision }) - 1
	return block, i, true
}

// seek returns the position of the oldest version that was made at the moment or later. The position is beyond the end
// if there is none.
func (h *history) seek(m moment) (block, i int) {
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

// trim drops what comes before the newest version that is not newer than floor: see chain.trim.
func (h *history) trim(floor int64, enough int) (freed int64, versions int) {
	block, i, ok := h.find(floor)
	if !ok {
		return 0, 0
	}
	return h.dropUpTo(block, i, enough)
}

// dropUpTo drops what comes before a position. If that is more than enough versions, it drops only as many whole
// blocks as it takes.
func (h *history) dropUpTo(block, i, enough int) (freed int64, versions int) {
	n := 0
	for ; n < block && versions < enough; n++ {
		versions += len(h.blocks[n])
	}
	if freed = h.dropBlocks(n); versions < enough {
		freed, versions = freed+h.dropFirst(i), versions+i
	}
	return freed, versions
}

// dropBlocks drops the first n blocks.
func (h *history) dropBlocks(n int) (freed int64) {
	for _, block := range h.blocks[:n] {
		freed += bytesOf(block)
	}
	clear(h.blocks[:n]) // otherwise the array under the slice would keep them alive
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
