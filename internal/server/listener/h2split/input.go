package h2split

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"sync"

	"golang.org/x/net/http2"
)

// buffers holds the frames of one read or write, so that an idle connection has no buffer.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// input routes the client's frames.
type input struct {
	conn    *Conn
	frames  assembler
	headers headers
	forGRPC []byte // frames that Read has yet to return
	err     error  // follows them
	charged int

	lastStream  uint32
	windowBytes uint32 // the client's setting
}

func (in *input) init(c *Conn) {
	in.conn, in.windowBytes = c, defaultWindowBytes
	in.headers.init()
}

// Read returns the frames for grpc-go. Diverted requests get their frames meanwhile.
func (c *Conn) Read(b []byte) (n int, err error) {
	in := &c.in
	n = in.drain(b)
	in.chargeBuffers()
	for n == 0 && len(b) > 0 {
		if in.err != nil {
			return 0, in.err
		}
		n = in.fill(b)
	}
	return n, nil
}

func (in *input) drain(b []byte) int {
	n := copy(b, in.forGRPC)
	in.forGRPC = in.forGRPC[n:]
	if len(in.forGRPC) == 0 {
		in.forGRPC = nil
	}
	return n
}

// fill reads from the socket once, and returns the number of bytes for grpc-go that it has put into b.
func (in *input) fill(b []byte) int {
	space := max(len(b)-len(in.frames.partial), (len(b)+1)/2) // so that the result usually fits
	n, err := in.conn.Conn.Read(b[:space])
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	in.forGRPC = (*buffer)[:0]
	in.err = cmp.Or(in.frames.feed(b[:n], in.route), err)
	*buffer = in.forGRPC
	n = in.drain(b)
	in.forGRPC = bytes.Clone(in.forGRPC)
	in.chargeBuffers()
	return n
}

func (in *input) chargeBuffers() {
	if held := cap(in.frames.partial) + cap(in.forGRPC); held != in.charged {
		in.conn.config.Charge(int64(held - in.charged))
		in.charged = held
	}
}

// route leaves it to the servers to reject invalid frames, unless it has to decode them itself.
func (in *input) route(f frame) error {
	switch r := in.conn.requestOf(f.stream()); {
	case f.kind() == http2.FrameHeaders:
		return in.routeHeaders(f, r)
	case f.stream() == 0:
		in.routeControl(f)
	case r == nil:
		in.pass(f)
	case f.kind() == http2.FrameData:
		in.pass(f)
		r.receive(f)
	default:
		r.receive(f)
	}
	return nil
}

func (in *input) pass(f frame) { in.forGRPC = append(in.forGRPC, f...) }

// routeHeaders routes a new request, or the trailers of r.
func (in *input) routeHeaders(f frame, r *request) error {
	block, err := f.block()
	if err != nil {
		return err
	}
	defer in.headers.reset()
	if err := in.headers.decode(block); err != nil {
		return err
	}
	isNew := f.stream() > in.lastStream && f.stream()%2 == 1
	isBehindDiverted := f.stream() <= in.conn.lastDiverted // grpc-go may not know that this stream is in the past
	in.lastStream = max(in.lastStream, f.stream())
	switch {
	case isNew && !in.headers.isForGRPC:
		r = in.conn.divert(f.stream())
	case !isBehindDiverted || f.stream() == 0:
		in.pass(f)
		return nil
	}
	in.forGRPC = appendIgnored(in.forGRPC, block)
	if r != nil {
		r.receive(appendHeaders(nil, f.flags(), f.stream(), in.headers.encode()))
	}
	return nil
}

func (in *input) routeControl(f frame) {
	isRequest := !f.has(http2.FlagSettingsAck) // PING has the same flag
	switch {
	case f.kind() == http2.FrameWindowUpdate && f.length() == 4:
		increment := int64(binary.BigEndian.Uint32(f.payload()) & uint31)
		in.forGRPC = appendConnWindow(in.forGRPC, in.conn.widenWindow(increment))
	case f.kind() == http2.FramePing && f.length() == 8 && isRequest:
		in.routePing(f)
	case f.kind() == http2.FrameSettings && isRequest:
		in.applySettings(f)
		in.pass(f)
	default:
		in.pass(f)
	}
}

// widenWindow returns the increment that grpc-go needs to have the client's whole window.
func (c *Conn) widenWindow(increment int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.window += increment
	c.wakeWriters()
	increment = max(0, c.window-c.grpcWindow)
	c.grpcWindow += increment
	return increment
}

// routePing acknowledges a ping that grpc-go might count against an exempt client. One after a response never counts.
func (in *input) routePing(f frame) {
	c := in.conn
	c.mu.Lock()
	mayCount := !c.hasResponded
	c.hasResponded = false
	c.mu.Unlock()
	if isExempt := c.config.AllowsPings || c.lastDiverted != 0; isExempt && mayCount {
		c.sendControl(appendFrame(nil, http2.FramePing, http2.FlagPingAck, 0, f.payload()))
		return
	}
	in.pass(f)
}

func (in *input) applySettings(f frame) {
	in.conn.mu.Lock()
	in.conn.unacknowledged++
	before := in.windowBytes
	for id, value := range f.settings {
		switch id {
		case http2.SettingHeaderTableSize:
			in.conn.tableBytes = min(in.conn.tableBytes, value)
		case http2.SettingInitialWindowSize:
			in.windowBytes = value
		}
	}
	in.conn.mu.Unlock()
	if in.windowBytes != before {
		for _, r := range in.conn.allRequests() {
			r.receive(appendSetting(nil, http2.SettingInitialWindowSize, in.windowBytes))
		}
	}
}
