package listener

import (
	"bytes"
	"net/http"
	"sync/atomic"
)

// net/http holds the headers of a request before any handler runs, for as long as the client takes to send them. So
// they are charged to the connection while they are read.
const (
	// headerCopies is the number of copies of their text in memory, and HeaderLineBytes the map overhead per line.
	headerCopies, HeaderLineBytes = 3, 128
	// headerFreeBytes are part of httpConnBytes.
	headerFreeBytes = 8 << 10
)

// headerMeter charges an HTTP/1 connection for the largest headers that it has received.
type headerMeter struct {
	conn *clientConn
	held atomic.Int64 // bytes held by the headers being read; withConn resets it
	peak int64        // owned by the goroutine that reads
}

// read accounts for bytes read from the connection. While a handler runs, they belong to a body.
func (m *headerMeter) read(b []byte) {
	if m.conn == nil || m.conn.calls.Load() > 0 {
		return
	}
	held := m.held.Add(int64(headerCopies*len(b) + HeaderLineBytes*bytes.Count(b, []byte("\n"))))
	if more := held - max(m.peak, headerFreeBytes); more > 0 {
		m.peak = held
		m.conn.charge(more)
	}
}

// headerMapBytes returns the memory used by parsed headers.
func headerMapBytes(h http.Header) (bytes int64) {
	for name, values := range h {
		for _, v := range values {
			bytes += int64(len(name) + len(v) + HeaderLineBytes)
		}
	}
	return bytes
}
