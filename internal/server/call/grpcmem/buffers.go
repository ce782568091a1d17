package grpcmem

import (
	"math/bits"
	"sync"
)

const (
	// A response between these sizes is encoded into a pooled buffer. grpc-go does not free smaller ones.
	pooledFromBits, pooledToBits = 10, 21
	// Each doubling has 1<<classBits sizes of buffers, so a buffer exceeds its response by less than a quarter.
	classBits = 2
)

// responsePool has a pool for each size class. grpc-go's own pool clears each buffer, and has no size between 32 KiB
// and 1 MiB.
type responsePool [(pooledToBits + 1) << classBits]sync.Pool

var responseBuffers responsePool

func isPooled(size int) bool { return size > 1<<pooledFromBits && size <= 1<<pooledToBits }

// classOf returns the smallest size class that holds a pooled size, and the capacity of its buffers.
func classOf(size int) (class, capacity int) {
	shift := bits.Len(uint(size-1)) - 1 - classBits
	steps := (size - 1) >> shift
	return shift<<classBits + steps, (steps + 1) << shift
}

// responseBytes is the capacity of the buffer for a response.
func responseBytes(size int) int64 {
	if !isPooled(size) {
		return int64(size)
	}
	_, capacity := classOf(size)
	return int64(capacity)
}

// Get implements mem.BufferPool. The buffer has the bytes of an earlier response.
func (p *responsePool) Get(size int) *[]byte {
	class, capacity := classOf(size)
	b, ok := p[class].Get().(*[]byte)
	if !ok {
		b = new(make([]byte, capacity))
	}
	*b = (*b)[:size]
	return b
}

// Put implements mem.BufferPool. It drops a buffer that Get has not made, which could be too small for its class.
func (p *responsePool) Put(b *[]byte) {
	if !isPooled(cap(*b)) {
		return
	}
	class, capacity := classOf(cap(*b))
	if cap(*b) == capacity {
		p[class].Put(b)
	}
}
