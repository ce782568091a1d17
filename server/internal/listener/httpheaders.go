package listener

import (
	"bytes"
	"net/http"
	"sync/atomic"
)

// net/http holds the headers of a request before any handler runs, for as long as the client takes to send them. So
// they are charged to the connection while they are read.
const (
	// headerCopies is how often their text is in memory, and HeaderLineBytes what each line takes in the map.
	headerCopies, HeaderLineBytes = 3, 128
	// headerFreeBytes are part of httpConnBytes.
	headerFreeBytes = 8 << 10
)

// headerMeter charges a connection of HTTP/1 for the largest headers that it has had.
type headerMeter struct {
	conn *clientConn
	held atomic.Int64 // by the headers being read; withConn resets it
	most int64        // owned by the goroutine that reads
}

// read is called with what was read from the connection. While a handler runs, that is a body.
func (m *headerMeter) read(b []byte) {
	if m.conn == nil || m.conn.calls.Load() > 0 {
		return
	}
	held := m.held.Add(int64(headerCopies*len(b) + HeaderLineBytes*bytes.Count(b, []byte("\n"))))
	if more := held - max(m.most, headerFreeBytes); more > 0 {
		m.most = held
		m.conn.charge(more)
	}
}

// headerMapBytes is what parsed headers take.
func headerMapBytes(h http.Header) (bytes int64) {
	for name, values := range h {
		for _, v := range values {
			bytes += int64(len(name) + len(v) + HeaderLineBytes)
		}
	}
	return bytes
}
