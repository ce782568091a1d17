package kv

// arena copies keys and values into blocks, to save allocations. The first block fits exactly one, and later ones grow.
type arena struct {
	block []byte
	size  int
}

const arenaBlockBytes = 16 << 10

// alloc returns an empty slice with a capacity of n.
func (a *arena) alloc(n int) []byte {
	switch {
	case n == 0:
		return nil
	case n > arenaBlockBytes/16: // or much of each block would stay unused, and no budget counts that
		return make([]byte, 0, n)
	case len(a.block) < n:
		a.block = make([]byte, max(n, a.size))
		a.size = min(max(512, 2*a.size), arenaBlockBytes)
	}
	b := a.block[:0:n]
	a.block = a.block[n:]
	return b
}

func (a *arena) copy(key string) []byte { return append(a.alloc(len(key)), key...) }
