package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"strconv"
	"sync"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// leanConn is a minimal gRPC client that uses less CPU than package grpc. It supports only loads of small requests: a
// request fits into one frame, a response is only a success or a failure, and a failed connection is not redialed.
type leanConn struct {
	conn net.Conn
	wake chan struct{} // signals write that out is not empty

	mu      sync.Mutex
	canSend *sync.Cond            // on mu: window has grown, or the connection has failed
	out     []byte                // guarded by mu, like all following fields
	block   bytes.Buffer          // the most recently encoded headers
	headers *hpack.Encoder        // writes to block
	calls   map[uint32]chan error // by stream ID
	last    uint32                // last stream ID
	window  int64                 // flow control window for requests, in bytes
	err     error
}

const (
	frameHeadBytes    = 9
	frameBytesMax     = 16 << 10 // the size that every server accepts
	messageHead       = 5        // compression flag and length
	leanBytesMax      = frameBytesMax - messageHead
	receiveWindow     = 1 << 30
	windowUpdateBytes = receiveWindow / 2
)

func dialLean(address string) (*leanConn, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	c := &leanConn{conn: conn, wake: make(chan struct{}, 1), calls: map[uint32]chan error{}, last: 1, window: 65_535}
	c.canSend = sync.NewCond(&c.mu)
	c.headers = hpack.NewEncoder(&c.block)
	c.out = append(c.out, http2.ClientPreface...)
	c.frame(http2.FrameSettings, 0, 0, binary.BigEndian.AppendUint32([]byte{0, byte(http2.SettingInitialWindowSize)},
		receiveWindow))
	c.frame(http2.FrameWindowUpdate, 0, 0, binary.BigEndian.AppendUint32(nil, receiveWindow))
	c.wake <- struct{}{}
	go c.write()
	go func() { c.fail(c.read()) }()
	return c, nil
}

func (c *leanConn) close() { c.fail(net.ErrClosed) }

// fail fails all current and future calls.
func (c *leanConn) fail(err error) {
	c.conn.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return
	}
	c.err = err
	for _, done := range c.calls {
		done <- err
	}
	c.calls = nil
	c.canSend.Broadcast()
	close(c.wake)
}

// frame appends a frame to out.
func (c *leanConn) frame(kind http2.FrameType, flags http2.Flags, stream uint32, parts ...[]byte) {
	size := 0
	for _, p := range parts {
		size += len(p)
	}
	c.out = append(c.out, byte(size>>16), byte(size>>8), byte(size), byte(kind), byte(flags))
	c.out = binary.BigEndian.AppendUint32(c.out, stream)
	for _, p := range parts {
		c.out = append(c.out, p...)
	}
}

// flush wakes write. Its caller holds mu, so that wake is not closed yet.
func (c *leanConn) flush() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// call sends a request of at most leanBytesMax, and waits for the response.
func (c *leanConn) call(ctx context.Context, path string, request []byte) error {
	done := make(chan error, 1)
	c.mu.Lock()
	for c.window < int64(len(request)+messageHead) && c.err == nil {
		c.canSend.Wait()
	}
	if c.err != nil {
		c.mu.Unlock()
		return c.err
	}
	c.window -= int64(len(request) + messageHead)
	stream := c.last
	c.last += 2
	c.calls[stream] = done
	c.block.Reset()
	for _, f := range [...]hpack.HeaderField{
		{Name: ":method", Value: "POST"}, {Name: ":scheme", Value: "http"}, {Name: ":path", Value: path},
		{Name: ":authority", Value: "localhost"}, {Name: "content-type", Value: "application/grpc"},
		{Name: "te", Value: "trailers"},
	} {
		c.headers.WriteField(f) // writes to memory, so it cannot fail
	}
	c.frame(http2.FrameHeaders, http2.FlagHeadersEndHeaders, stream, c.block.Bytes())
	c.frame(http2.FrameData, http2.FlagDataEndStream, stream,
		binary.BigEndian.AppendUint32(make([]byte, 1, messageHead), uint32(len(request))), request)
	c.flush()
	c.mu.Unlock()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// write sends the frames that callers have appended to out.
func (c *leanConn) write() {
	var sending []byte
	for range c.wake {
		runtime.Gosched() // callers that are about to run share this write
		c.mu.Lock()
		sending, c.out = c.out, sending[:0]
		c.mu.Unlock()
		if _, err := c.conn.Write(sending); err != nil {
			c.fail(err)
		}
	}
}

// read handles the server's frames until the connection closes.
func (c *leanConn) read() error {
	in := bufio.NewReaderSize(c.conn, 64<<10)
	var result error // the status in the current frame's headers
	var code uint64
	headers := hpack.NewDecoder(4096, func(f hpack.HeaderField) {
		switch f.Name {
		case "grpc-status":
			code, result = 0, nil
			if f.Value != "0" {
				code, _ = strconv.ParseUint(f.Value, 10, 32)
				result = status.Error(codes.Code(code), "")
			}
		case "grpc-message":
			if code != 0 {
				result = status.Error(codes.Code(code), f.Value)
			}
		}
	})
	var payload []byte
	received := uint32(0) // bytes since the last window update
	for {
		head, err := in.Peek(frameHeadBytes)
		if err != nil {
			return err
		}
		size := int(head[0])<<16 | int(head[1])<<8 | int(head[2])
		kind, flags := http2.FrameType(head[3]), http2.Flags(head[4])
		stream := binary.BigEndian.Uint32(head[5:])
		in.Discard(frameHeadBytes)
		if kind == http2.FrameData { // the response body is ignored
			if _, err := in.Discard(size); err != nil {
				return err
			}
			if received += uint32(size); received > windowUpdateBytes {
				c.control(http2.FrameWindowUpdate, 0, binary.BigEndian.AppendUint32(nil, received))
				received = 0
			}
			continue
		}
		payload = append(payload[:0], make([]byte, size)...)
		if _, err := io.ReadFull(in, payload); err != nil {
			return err
		}
		switch kind {
		case http2.FrameHeaders:
			const known = http2.FlagHeadersEndHeaders | http2.FlagHeadersEndStream
			if flags&^known != 0 || flags&http2.FlagHeadersEndHeaders == 0 {
				return fmt.Errorf("headers with flags %x, which gRPC servers do not send", flags)
			}
			result = errors.New("the response has no grpc-status")
			if _, err := headers.Write(payload); err != nil {
				return err
			}
			if flags&http2.FlagHeadersEndStream != 0 {
				c.complete(stream, result)
			}
		case http2.FrameRSTStream:
			c.complete(stream, fmt.Errorf("stream reset: %v", http2.ErrCode(binary.BigEndian.Uint32(payload))))
		case http2.FrameSettings, http2.FramePing:
			if flags&http2.FlagPingAck == 0 {
				if kind == http2.FrameSettings {
					payload = payload[:0]
				}
				c.control(kind, http2.FlagPingAck, payload)
			}
		case http2.FrameWindowUpdate:
			if stream == 0 {
				c.mu.Lock()
				c.window += int64(binary.BigEndian.Uint32(payload))
				c.canSend.Broadcast()
				c.mu.Unlock()
			}
		case http2.FrameGoAway:
			return errors.New("the server is closing the connection")
		}
	}
}

func (c *leanConn) complete(stream uint32, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if done := c.calls[stream]; done != nil {
		delete(c.calls, stream)
		done <- err
	}
}

// control sends a connection-level frame.
func (c *leanConn) control(kind http2.FrameType, flags http2.Flags, payload []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.frame(kind, flags, 0, payload)
		c.flush()
	}
}
