package grpcmem

import (
	"encoding/binary"
	"slices"
)

// Each call may send one stream window before it is admitted, and so the window is most of what a waiting write costs.
// grpc-go cannot lower it, so Conn tells the client itself, with a SETTINGS frame (RFC 9113, section 6.9.2). grpc-go
// then merely has a client that never uses its whole window.
//
// Up to ConnWindowBytes may be in flight by the time the client learns that. So only a few connections have the wide
// window: the first ones, and then those that send large writes. On the others, a write between the two sizes takes
// another round trip.

const (
	// narrowWindowBytes must exceed a quarter of StreamWindowBytes by a message's prefix. grpc-go renews a window only
	// after it has read that much, and Receive does not let it read a part of a prefix.
	narrowWindowBytes = StreamWindowBytes/4 + 1<<10
	// A connection with waiting requests gets the narrow window once 1/narrowingShare of the backlog is in use.
	narrowingShare = 8
	// What may be in flight on the wide connections is at most 1/wideShare of the backlog.
	wideShare = 4
)

// window is the state of a connection's stream window. It is guarded by conn.mu.
type window struct {
	state      windowState
	queued     int64    // what the connection's requests hold of the backlog
	sendsLarge bool     // it has had a write that exceeds the narrow window
	widened    []uint32 // the streams of admitted writes that are owed the rest of a wide window
}

type windowState uint8

const (
	windowFixed windowState = iota // grpc-go's: during the handshake, for the gateway, and after Close
	windowNew
	windowWide // counts in Meter.wideConns
	windowNarrow
)

// windowFrames returns the frames that adjust the client's windows. The caller holds the mutex, and writes them.
func (c *Conn) windowFrames() (frames []byte) {
	w := &c.window
	switch {
	case w.state == windowNew && c.meter.takeWide(2*wideShare):
		w.state = windowWide
	case w.state == windowNew, w.state == windowWide && w.queued > 0 && c.meter.isBacklogged():
		c.setWindowState(windowNarrow)
		frames = appendStreamWindow(frames, narrowWindowBytes)
	case w.state == windowNarrow && w.sendsLarge && w.queued == 0 && !c.meter.isBacklogged():
		if w.sendsLarge = false; c.meter.takeWide(wideShare) {
			w.state = windowWide
			frames = appendStreamWindow(frames, StreamWindowBytes)
		}
	}
	for _, stream := range w.widened {
		if c.calls[stream] != nil {
			frames = appendHeader(frames, frame{length: 4, kind: frameWindowUpdate, stream: stream})
			frames = binary.BigEndian.AppendUint32(frames, StreamWindowBytes-narrowWindowBytes)
		}
	}
	w.widened = nil
	return frames
}

func (c *Conn) setWindowState(state windowState) {
	if c.window.state == windowWide {
		c.meter.wideConns.Add(-1)
	}
	c.window.state = state
}

// widen lets an admitted write send its rest at once. grpc-go does that only for one that exceeds the wide window, and
// would renew the narrow window piece by piece. The caller holds conn.mu.
func (c *Call) widen(length uint32) {
	w := &c.conn.window
	if w.state != windowNarrow || length < narrowWindowBytes {
		return
	}
	w.sendsLarge = true
	if int(length)+len(c.in.prefix) <= StreamWindowBytes {
		w.widened = append(w.widened, c.id)
	}
}

func (m *Meter) isBacklogged() bool {
	return m.Budget.Backlog() > m.Budget.BacklogCapacity()/narrowingShare
}

// takeWide counts another wide connection, unless they could then fill more than 1/share of the backlog.
func (m *Meter) takeWide(share int64) bool {
	if m.wideConns.Add(1)*ConnWindowBytes > m.Budget.BacklogCapacity()/share {
		m.wideConns.Add(-1)
		return false
	}
	return true
}

func appendStreamWindow(b []byte, bytes uint32) []byte {
	b = appendHeader(b, frame{length: 6, kind: frameSettings})
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(b, settingInitialWindow), bytes)
}

// writeWith writes b to the socket, with frames inserted at an offset. It returns how much of b it has written.
func (c *Conn) writeWith(b, frames []byte, at int) (int, error) {
	if len(frames) == 0 {
		return c.Conn.Write(b)
	}
	n, err := c.Conn.Write(slices.Concat(b[:at], frames, b[at:]))
	return max(min(n, at), n-len(frames)), err
}
