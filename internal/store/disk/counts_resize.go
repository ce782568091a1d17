package disk

import (
	"fmt"
	"math"
	"slices"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// split divides the blocks that a batch has made too large. The caller holds the lock.
func (s *store) split(changes []kv.DiskChange) error {
	c := &s.counts
	for i := range changes {
		if at := c.find(changes[i].Key); c.tooLarge(at) {
			if err := s.splitBlock(at); err != nil {
				return err
			}
		}
	}
	return nil
}

// splitBlock scans a block, and splits it into blocks of about the target size.
func (s *store) splitBlock(at int) error {
	c := &s.counts
	whole := c.blocks[at]
	parts := []block{{first: whole.first, changed: whole.changed}}
	n, target, last := int64(0), c.target(), []byte(nil)
	if err := s.eachKey(at, func(key []byte) {
		if parts[len(parts)-1].keys >= target && whole.keys-n >= target {
			parts = append(parts, block{first: between(last, key), changed: whole.changed})
		}
		parts[len(parts)-1].keys++
		last = append(last[:0], key...)
		n++
	}); err != nil {
		return err
	}
	if n != whole.keys {
		return fmt.Errorf("key count mismatch: found %d keys from %.100q on, expected %d: replace this member",
			n, whole.first, whole.keys)
	}
	c.replace(at, parts)
	w := writer{b: s.db.NewBatch()}
	defer w.b.Close()
	for i := range parts {
		w.block(&parts[i])
	}
	return s.commit(&w)
}

// eachKey visits the keys of a block. The caller holds the lock, which Scan would take again.
func (s *store) eachKey(at int, visit func(key []byte)) error {
	if b := &s.counts.blocks[at]; b.isListed() {
		for _, key := range b.live.keys {
			visit([]byte(key))
		}
		return nil
	}
	r, err := s.newReader()
	if err != nil {
		return err
	}
	defer r.Close()
	_, err = r.walk(s.counts.span(at), math.MaxInt64, func(key []byte, _ *kv.Stored) bool {
		visit(key)
		return true
	})
	return err
}

// replace replaces a block by its parts, which share its list and its garbage.
func (c *counts) replace(at int, parts []block) {
	whole := c.blocks[at]
	c.setList(&c.blocks[at], keyList{})
	c.blocks = slices.Replace(c.blocks, at, at+1, parts...)
	for i := at; i < at+len(parts); i++ {
		var live keyList
		for _, key := range whole.live.in(c.span(i)) {
			live.set(key, true)
		}
		c.blocks[i].garbage = whole.garbage / int64(len(parts))
		c.setList(&c.blocks[i], live)
	}
}

// between returns the shortest key that is greater than a, and not greater than b.
func between(a, b []byte) string {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return string(b[:n+1])
}

// merge joins adjacent blocks of counts that have few keys, after a trim up to the floor.
func (s *store) merge(floor int64) error {
	c := &s.counts
	c.mu.Lock()
	defer c.mu.Unlock()
	w := writer{b: s.db.NewBatch()}
	defer w.b.Close()
	c.decayGarbage()
	kept := c.blocks[:1]
	joined := false // the last block in kept has absorbed others
	for _, b := range c.blocks[1:] {
		last := &kept[len(kept)-1]
		if c.mayJoin(last, &b, floor) {
			c.join(last, &b)
			w.key = appendBlock(w.key[:0], b.first)
			w.delete()
			joined = true
			continue
		}
		if joined {
			w.block(last)
			joined = false
		}
		kept = append(kept, b)
	}
	if joined {
		w.block(&kept[len(kept)-1])
	}
	clear(c.blocks[len(kept):])
	c.blocks = kept
	if w.b.Empty() {
		return nil
	}
	return s.commit(&w)
}

// mayJoin reports whether two adjacent blocks are small, and joining them makes no scan slower. A block that has
// changed after the floor may have had many more keys at a revision that can still be read.
func (c *counts) mayJoin(a, b *block, floor int64) bool {
	if a.keys+b.keys > c.target()/2 || max(a.changed, b.changed) > floor {
		return false
	}
	bothListed := a.isListed() && b.isListed()
	return bothListed || a.garbage+b.garbage < max(a.sparseAt(), b.sparseAt())
}

// join adds block b to its predecessor a.
func (c *counts) join(a, b *block) {
	var live keyList
	if a.isListed() && b.isListed() {
		live = keyList{slices.Concat(a.live.keys, b.live.keys), a.live.bytes + b.live.bytes}
	}
	a.keys += b.keys
	a.garbage += b.garbage
	a.changed = max(a.changed, b.changed)
	c.setList(b, keyList{})
	c.setList(a, live)
}
