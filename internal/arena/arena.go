// Package arena is a bump allocator for encoded commands. It saves an allocation per proposal.
package arena

import "sync"

// Arena hands out consecutive slices of a larger block. The commands in a block live about equally long, in the log's
// cache, so they rarely retain each other's memory.
type Arena struct{ free []byte }

const (
	arenaBytes = 32 << 10
	// A block is abandoned when fewer bytes than this remain.
	tailMin = arenaBytes / 16
)

var pool = sync.Pool{New: func() any { return &Arena{} }}

// Reserve returns n zeroed bytes to append to. If the command does not fit into the block, append moves it.
func (a *Arena) Reserve(n int) []byte {
	if len(a.free) < n+tailMin {
		a.free = make([]byte, arenaBytes)
	}
	b := a.free[:n]
	// A command that did not fit, or that failed, may have written here.
	clear(b)
	return b
}

// Commit removes b, which was appended to the result of Reserve, from the free space. If append has moved b, the arena
// does not change.
func (a *Arena) Commit(b []byte) []byte {
	if &b[0] != &a.free[0] {
		return b
	}
	a.free = a.free[len(b):]
	return b[:len(b):len(b)]
}

// Get returns an arena for the caller's exclusive use, until Put.
func Get() *Arena { return pool.Get().(*Arena) }

// Put returns an arena to the pool. The slices that it has committed stay valid.
func Put(a *Arena) { pool.Put(a) }
