package memfs

import (
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/must"
)

// CrashConfig determines how much of the unsynced state survives a crash.
type CrashConfig struct {
	// Probability is the probability that each unsynced sector, size and name survives: 0 loses all, 1 keeps all.
	Probability float64
	// Tear is the probability that a surviving unsynced sector is torn: a prefix or a suffix of it keeps the old bytes.
	// A disk need not write a sector atomically.
	Tear float64
	// Rand is the source of randomness. It may be nil if Probability is 0 or 1 and Tear is 0.
	Rand *rand.Rand
}

func (c CrashConfig) keep() bool {
	if c.Probability == 0 || c.Probability == 1 {
		return c.Probability == 1
	}
	must.Be(c.Rand != nil, "a crash that keeps with probability %v has a source of randomness", c.Probability)
	return c.Rand.Float64() < c.Probability
}

// tear returns ch, or with probability Tear a torn version of it that keeps part of the sector in current.
func (c CrashConfig) tear(ch change, current *contents) change {
	if c.Tear == 0 || ch.sector < 0 || c.Rand.Float64() >= c.Tear {
		return ch
	}
	torn, new := *current.sector(ch.sector), ch.data
	if new == nil {
		new = &zeroes
	}
	first, end := diffRange(&torn, new)
	if first == end {
		return ch
	}
	if at := first + c.Rand.IntN(end-first); c.Rand.IntN(4) > 0 {
		copy(torn[:at], new[:at])
	} else {
		copy(torn[at:], new[at:])
	}
	ch.data = &torn
	return ch
}

// diffRange returns the range in which two sectors differ. A tear outside it would just yield one of the two sectors.
func diffRange(a, b *sector) (first, end int) {
	for end = sectorBytes; end > 0 && a[end-1] == b[end-1]; end-- {
	}
	for first < end && a[first] == b[first] {
		first++
	}
	return first, end
}

// Crash is CrashClone for code that keeps running, as in a test. All later operations on d fail with ErrCrashed, so the
// clone has everything that was ever reported as durable.
func (d *FS) Crash(c CrashConfig) *FS {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.crashed = true
	return d.crashCloneLocked(c)
}

// CrashClone returns a possible state of the disk after a power failure now. The clone has no hook and no locks. d is
// not affected.
func (d *FS) CrashClone(c CrashConfig) *FS {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.crashCloneLocked(c)
}

func (d *FS) crashCloneLocked(c CrashConfig) *FS {
	names := maps.Clone(d.durable)
	for _, o := range d.pending {
		if c.keep() {
			o.apply(names)
		}
	}
	clone := New()
	clone.capacity = d.capacity
	clone.dirs = maps.Clone(d.dirs)
	clone.names = cloneNames(names, make(map[*inode]*inode), func(n *inode) *inode {
		after := n.durable.clone()
		for _, ch := range n.unsynced {
			if c.keep() {
				c.tear(ch, &after).apply(&after)
			}
		}
		// A sector can survive although the size change that covers it was lost.
		after.resize(after.size)
		return &inode{now: after, durable: after.clone()}
	})
	for _, name := range sortedNames(clone.names) {
		clone.names[name].name = name
	}
	clone.durable = maps.Clone(clone.names)
	return clone
}

// KillClone returns the disk as the next process finds it after this one was killed: nothing is lost, nothing has
// become durable, and the locks are released. The clone has no hook. d is not affected.
func (d *FS) KillClone() *FS {
	d.mu.Lock()
	defer d.mu.Unlock()
	clone := New()
	clone.capacity = d.capacity
	clone.dirs = maps.Clone(d.dirs)
	cloned := make(map[*inode]*inode)
	copyInode := func(n *inode) *inode {
		return &inode{now: n.now.clone(), durable: n.durable.clone(), unsynced: slices.Clone(n.unsynced), name: n.name}
	}
	clone.names = cloneNames(d.names, cloned, copyInode)
	clone.durable = cloneNames(d.durable, cloned, copyInode)
	for _, o := range d.pending {
		if o.file != nil {
			if cloned[o.file] == nil {
				cloned[o.file] = copyInode(o.file)
			}
			o.file = cloned[o.file]
		}
		clone.pending = append(clone.pending, o)
	}
	return clone
}

// cloneNames clones each file once, in name order, so that random numbers are drawn in a deterministic order.
func cloneNames(names map[string]*inode, cloned map[*inode]*inode, f func(*inode) *inode) map[string]*inode {
	clone := make(map[string]*inode, len(names))
	for _, name := range sortedNames(names) {
		n := names[name]
		if cloned[n] == nil {
			cloned[n] = f(n)
		}
		clone[name] = cloned[n]
	}
	return clone
}

func sortedNames(names map[string]*inode) []string {
	return slices.Sorted(maps.Keys(names))
}
