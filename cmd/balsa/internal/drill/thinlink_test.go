package drill

import (
	"bytes"
	"net"
	"slices"
	"sync"
	"time"
)

// thinLink limits what one member receives from the others. All connections share one queue, which drops nothing.
type thinLink struct {
	Member         int // as in event
	BytesPerSecond int
	Delay          time.Duration `json:",omitzero"` // in this direction only
}

// bottleneck is the queue of a thinLink.
type bottleneck struct {
	thinLink
	to string // the member's IP address

	mu     sync.Mutex
	idleAt time.Time
}

func (d *drill) limitBandwidth(l thinLink) {
	b := &bottleneck{thinLink: l, to: d.members[l.Member].ip}
	for _, h := range d.members {
		h.bottleneck.Store(b)
	}
}

// enqueue returns when so many bytes will have passed the link.
func (b *bottleneck) enqueue(n int) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	started := slices.MaxFunc([]time.Time{b.idleAt, time.Now()}, time.Time.Compare)
	b.idleAt = started.Add(time.Duration(n) * time.Second / time.Duration(b.BytesPerSecond))
	return b.idleAt.Add(b.Delay)
}

// limitedConn is a connection whose writes pass its host's bottleneck, if that is on their way.
type limitedConn struct {
	net.Conn
	host *host

	mu       sync.Mutex
	previous chan struct{} // closed when the last write has passed; nil before the first
}

// CloseWrite keeps the method that the embedded interface hides.
func (c *limitedConn) CloseWrite() error {
	return c.Conn.(interface{ CloseWrite() error }).CloseWrite()
}

func (c *limitedConn) Write(data []byte) (int, error) {
	b := c.host.bottleneck.Load()
	remote, _, _ := net.SplitHostPort(c.RemoteAddr().String())
	if b == nil || remote != b.to || remote == c.host.ip {
		return c.Conn.Write(data)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	previous, passed, copied := c.previous, make(chan struct{}), bytes.Clone(data)
	c.previous = passed
	time.AfterFunc(time.Until(b.enqueue(len(data))), func() {
		defer close(passed)
		if previous != nil {
			<-previous
		}
		c.Conn.Write(copied) // after an error, reads fail too
	})
	return len(data), nil
}
