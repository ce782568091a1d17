// Package arena is a bump allocator for encoded commands. It saves an allocation per proposal.
package arena

import (
	"bytes"
	"sync"
)

// Arena copies the commands of one group into consecutive slices of a larger block. A command keeps its whole block
// alive. That wastes little, because the log's cache evicts a group's commands in about the order of their blocks.
// Blocks that groups shared, or that a pool dropped half empty, would each be kept by a single command.
//
// The zero value is ready for use, and safe for concurrent use.
type Arena struct {
	mu         sync.Mutex
	free       []byte
	blockBytes int // of the last block
}

const (
	// Blocks double between these sizes, so an idle group keeps at most as much again as it has proposed.
	firstBlockBytes, lastBlockBytes = 128, 32 << 10
	// A longer command gets an allocation of its own.
	sharedBytes = lastBlockBytes / 16

	scratchBytes = 32 << 10
)

var scratches = sync.Pool{New: func() any { return new([scratchBytes]byte) }}

// Encode returns what encode appends to n zero bytes, with those bytes.
func (a *Arena) Encode(n int, encode func([]byte) ([]byte, error)) ([]byte, error) {
	scratch := scratches.Get().(*[scratchBytes]byte)
	defer scratches.Put(scratch)
	clear(scratch[:n])
	b, err := encode(scratch[:n])
	switch {
	case err != nil:
		return nil, err
	case len(b) <= sharedBytes:
		return a.copy(b), nil
	case &b[0] == &scratch[0], cap(b) > len(b)+len(b)/2: // the cache counts only the length
		return bytes.Clone(b), nil
	}
	return b, nil
}

func (a *Arena) copy(b []byte) []byte {
	a.mu.Lock()
	if len(a.free) < len(b) {
		a.blockBytes = min(max(2*a.blockBytes, firstBlockBytes, len(b)), lastBlockBytes)
		a.free = make([]byte, a.blockBytes)
	}
	own := a.free[:len(b):len(b)]
	a.free = a.free[len(b):]
	a.mu.Unlock()
	copy(own, b)
	return own
}
