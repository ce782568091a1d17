package listener

import (
	"container/list"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
)

// ConnBudget bounds the connections of all client listeners together, by file descriptors and by memory. It is safe
// for concurrent use.
//
// A new connection is always admitted, and an older one is evicted for it: see victim. If the budget rejected new
// connections instead, the first client to fill it would lock out all others, and the probes.
type ConnBudget struct {
	BytesMax int64
	start    time.Time
	logger   *slog.Logger
	logged   ratelog.Limiter

	mu          sync.Mutex
	countMax    int
	conns       list.List // of *clientConn, oldest first
	bytes       int64
	streamBytes int64 // see startStream
	holders     map[string]*connHolder
	rejected    []*clientConn // the subset of conns that are over their client's limit, oldest first
	evictions   int64
}

// connHolder is the budget usage of all connections from one address.
type connHolder struct {
	address            string
	count              int
	bytes, streamBytes int64
	newer              int // scratch space for victim
}

// Heap and goroutine stack bytes per connection, rounded up. docs/internals/bounds.md describes the measurement.
const (
	SilentConnBytes = 8 << 10  // every connection, from accept on
	tlsConnBytes    = 40 << 10 // in addition, from the first byte of a TLS handshake on: see also handshakeConn.Read
	httpConnBytes   = 16 << 10 // in addition, by protocol
	http2ConnBytes  = 64 << 10
	GRPCConnBytes   = 52 << 10
	relayConnBytes  = 136 << 10 // in addition to http2ConnBytes, from the first gRPC call on
	// HTTP2StreamBytes is for each concurrent request on an HTTP/2 connection that net/http serves, after the first.
	HTTP2StreamBytes = 64 << 10
	// RejectedStreamBytes is for each request beyond these, until the client has read its rejection.
	RejectedStreamBytes = 24 << 10
)

const (
	// Connections may use 1/connMemoryShare of the memory.
	connMemoryShare = 8
	// Or they may use a third of the memory above connMemoryBase, if that is more: with 1 GiB, the 2,000 TLS
	// connections of a large Kubernetes API server must fit.
	connMemoryBase = 256 << 20
	// ConnBytesMin keeps a member with very little memory reachable.
	ConnBytesMin = 4 << 20
	// largeConnBytes is more than any ordinary connection takes.
	largeConnBytes = 1 << 20
	// rejectedMax bounds the connections that are open only to learn why they are rejected.
	rejectedMax = 64
)

// NewConnBudget returns the budget for a process whose memory limit is memoryBytes.
func NewConnBudget(memoryBytes int64, logger *slog.Logger) *ConnBudget {
	return &ConnBudget{
		BytesMax: max(memoryBytes/connMemoryShare, (memoryBytes-connMemoryBase)/3, ConnBytesMin),
		countMax: connsWithin(DescriptorLimit(), 0),
		start:    time.Now(), logger: logger, holders: map[string]*connHolder{},
	}
}

// now never returns zero, which in clientConn.lastCall means no call.
func (b *ConnBudget) now() time.Duration { return time.Since(b.start) + 1 }

// admit adds a connection that was just accepted from address.
func (b *ConnBudget) admit(c *clientConn, address string) {
	b.mu.Lock()
	h := b.holders[address]
	if h == nil {
		h = &connHolder{address: address}
		b.holders[address] = h
	}
	h.count++
	c.holder, c.opened, c.element = h, b.now(), b.conns.PushBack(c)
	var oldest *clientConn
	if c.rejected != nil {
		if b.rejected = append(b.rejected, c); len(b.rejected) > rejectedMax {
			oldest = b.rejected[0]
			b.remove(oldest)
		}
	}
	b.mu.Unlock()
	if oldest != nil {
		oldest.Close()
	}
	b.charge(c, SilentConnBytes)
}

// charge adds bytes to c's memory, and evicts other connections until the budget is met.
func (b *ConnBudget) charge(c *clientConn, bytes int64) {
	b.mu.Lock()
	if c.element != nil {
		c.bytes += bytes
		c.holder.bytes += bytes
		b.bytes += bytes
	}
	b.mu.Unlock()
	for b.evict(c) {
	}
}

// setCountMax changes the connection limit, and evicts the excess.
func (b *ConnBudget) setCountMax(n int) {
	b.mu.Lock()
	b.countMax = n
	b.mu.Unlock()
	for b.evict(nil) {
	}
}

// evict closes one connection if the budget is exceeded, and reports whether it did. It spares keep, unless that is
// large: a connection that keeps growing would evict all others.
func (b *ConnBudget) evict(keep *clientConn) bool {
	b.mu.Lock()
	var victim *clientConn
	var advice string
	switch {
	case b.conns.Len() > b.countMax:
		victim, advice = b.victim(keep, byCount), raiseDescriptorLimit
	case b.bytes > b.BytesMax && keep != nil && keep.element != nil && keep.bytes > largeConnBytes:
		victim, advice = keep, "raise --memory"
	case b.bytes > b.BytesMax:
		victim, advice = b.victim(keep, byBytes), "raise --memory"
	}
	if victim == nil {
		b.mu.Unlock()
		return false
	}
	all, held := b.conns.Len(), victim.holder.count
	b.remove(victim)
	b.evictions++
	b.mu.Unlock()
	victim.Close()    // returns when the descriptor is free
	runtime.Gosched() // otherwise an accept loop with a backlog evicts connections whose goroutines have not run yet
	b.logged.Log(b.logger.Warn, "connection limit reached; closed a client connection",
		"remote-addr", victim.RemoteAddr().String(), "connections", all, "connections-of-address", held,
		"advice", "open fewer connections, or "+advice)
	return true
}

// release removes a closed connection from the budget.
func (b *ConnBudget) release(c *clientConn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.remove(c)
}

// remove is idempotent. The caller holds the mutex.
func (b *ConnBudget) remove(c *clientConn) {
	if c.element == nil {
		return
	}
	b.conns.Remove(c.element)
	c.element = nil
	b.bytes -= c.bytes
	c.holder.bytes -= c.bytes
	if c.holder.count--; c.holder.count == 0 {
		delete(b.holders, c.holder.address)
	}
	if c.rejected != nil {
		b.rejected = slices.DeleteFunc(b.rejected, func(o *clientConn) bool { return o == c })
	}
}

// startStream reserves memory for a request on an HTTP/2 connection that net/http serves. The connection's charge
// covers the first request. Further ones share a pool of BytesMax/2, of which an address may hold no more than remains
// free. If startStream returns true, the caller must call endStream.
func (b *ConnBudget) startStream(c *clientConn) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.streams > 0 {
		if c.holder.streamBytes+HTTP2StreamBytes > b.BytesMax/2-b.streamBytes {
			return false
		}
		c.holder.streamBytes += HTTP2StreamBytes
		b.streamBytes += HTTP2StreamBytes
	}
	c.streams++
	return true
}

func (b *ConnBudget) endStream(c *clientConn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.streams--; c.streams > 0 {
		c.holder.streamBytes -= HTTP2StreamBytes
		b.streamBytes -= HTTP2StreamBytes
	}
}

// Stats returns how many connections are open, and how many were evicted so far.
func (b *ConnBudget) Stats() (open int, evictions int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.conns.Len(), b.evictions
}

// CloseAll closes every connection below its TLS layer, whose close_notify would block on clients that do not read. The
// gRPC server does not track connections that are still in their handshake, and net/http does not track websockets.
func (b *ConnBudget) CloseAll() {
	b.mu.Lock()
	var all []*clientConn
	for e := b.conns.Front(); e != nil; e = e.Next() {
		all = append(all, e.Value.(*clientConn))
	}
	b.mu.Unlock()
	for _, c := range all {
		c.Close()
	}
}

// Usage returns the bytes charged for connections and for HTTP/2 streams, and the number of client addresses.
func (b *ConnBudget) Usage() (connBytes, streamBytes int64, addresses int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bytes, b.streamBytes, len(b.holders)
}

// SetBytesMax changes the memory limit. It takes effect with the next charge.
func (b *ConnBudget) SetBytesMax(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.BytesMax = n
}
