package kv

// valueCaches keeps small and large values apart, and evicts from those that take more memory. Otherwise the pods of a
// Kubernetes cluster would evict its leases, each of which saves a disk read for a fortieth of the memory.
type valueCaches struct{ small, large valueCache }

const largeValueMin = 2 << 10

// of returns the cache for a version's value.
func (c *valueCaches) of(v *version) *valueCache {
	if v.length() < largeValueMin {
		return &c.small
	}
	return &c.large
}

func (c *valueCaches) bytes() int64 { return c.small.bytes + c.large.bytes }

func (c *valueCaches) drop(slot int32, pos position) bool {
	return c.small.drop(slot, pos) || c.large.drop(slot, pos)
}

func (c *valueCaches) shrink(bytesMax int64) {
	c.large.shrink(max(bytesMax-c.small.bytes, bytesMax/2))
	c.small.shrink(bytesMax - c.large.bytes)
}

// valueCache caches the values of versions, with CLOCK eviction. It shares them with responses and with the tail, so
// neither a read nor a write copies one.
//
// The caller stores the slot of a value. The slot may be reused, which the version's position reveals.
type valueCache struct {
	slots []cachedValue
	free  []int32
	hand  int
	bytes int64
}

type cachedValue struct {
	value []byte // nil: the slot is free
	pos   position
	read  bool // since the hand last passed
}

const (
	// cachedBytes is the approximate memory overhead of a cached value.
	cachedBytes = 64
	// cachedValueMax is the longest value that is cached. A few longer ones would evict many.
	cachedValueMax = 64 << 10
)

func (c *valueCache) has(slot int32, pos position) bool {
	return int(slot) < len(c.slots) && c.slots[slot].pos == pos
}

// loadValue fills in a version's value, and reports whether it was cached.
func (c *valueCache) loadValue(slot int32, v *version) bool {
	if !c.has(slot, v.position()) {
		return false
	}
	c.slots[slot].read = true
	v.value, v.unloaded = c.slots[slot].value, 0
	return true
}

// add caches the value of a version if it fits into bytesMax, and returns its slot.
func (c *valueCache) add(v *version, bytesMax int64) (slot int32) {
	bytes := cachedBytes + int64(len(v.value))
	if len(v.value) > cachedValueMax || bytes > bytesMax {
		return 0
	}
	c.shrink(bytesMax - bytes)
	if n := len(c.free); n > 0 {
		slot, c.free = c.free[n-1], c.free[:n-1]
	} else {
		slot, c.slots = int32(len(c.slots)), append(c.slots, cachedValue{})
	}
	c.slots[slot], c.bytes = cachedValue{value: v.value, pos: v.position()}, c.bytes+bytes
	return slot
}

// shrink evicts values until the rest fit into bytesMax.
func (c *valueCache) shrink(bytesMax int64) {
	for ; c.bytes > max(bytesMax, 0); c.hand = (c.hand + 1) % len(c.slots) {
		if s := &c.slots[c.hand]; s.read {
			s.read = false
		} else if s.value != nil {
			c.drop(int32(c.hand), s.pos)
		}
	}
}

// drop evicts the value of a version, and reports whether the cache had it.
func (c *valueCache) drop(slot int32, pos position) bool {
	if !c.has(slot, pos) {
		return false
	}
	c.bytes -= cachedBytes + int64(len(c.slots[slot].value))
	c.slots[slot], c.free = cachedValue{}, append(c.free, slot)
	return true
}
