package grpcmem

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/tap"

	"github.com/balsa-raft/balsa/internal/budget"
)

// wire fakes both the client's side of a connection and grpc-go's use of the server's side.
type wire struct {
	net.Conn
	bytes.Buffer
	meter   *Meter
	conn    *Conn
	calls   []*Call
	written []byte
	evicted bool
}

func (w *wire) Read(b []byte) (int, error)  { return w.Buffer.Read(b) }
func (w *wire) Write(b []byte) (int, error) { w.written = append(w.written, b...); return len(b), nil }
func (w *wire) Close() error                { return nil }
func (w *wire) RemoteAddr() net.Addr        { return &net.TCPAddr{Port: 1} }
func (w *wire) SetDeadline(time.Time) error { w.evicted = true; return nil }

func newWire(capacity int64) *wire {
	w := &wire{meter: &Meter{Budget: &budget.Budget{}, MessageBytesMax: 2 << 20}}
	w.meter.IsWrite = func(string) bool { return true }
	w.meter.Budget.SetCapacity(capacity)
	w.meter.Streams.SetCapacity(capacity)
	w.conn = w.meter.Wrap(w, nil).(*Conn)
	w.Buffer.Write(make([]byte, prefaceBytes))
	io.ReadFull(w.conn, make([]byte, prefaceBytes))
	return w
}

func frameOf(kind, flags byte, stream uint32, payload []byte) []byte {
	n := len(payload)
	return append(binary.BigEndian.AppendUint32([]byte{byte(n >> 16), byte(n >> 8), byte(n), kind, flags}, stream),
		payload...)
}

func prefixOf(length uint32) []byte { return binary.BigEndian.AppendUint32([]byte{0}, length) }

// deliver reads what the client has sent as grpc-go does, and returns how many DATA frames that would keep.
func (w *wire) deliver(sent []byte) (kept int) {
	w.Buffer.Write(sent)
	for header := make([]byte, frameHeaderBytes); ; {
		if _, err := io.ReadFull(w.conn, header); err != nil {
			return kept
		}
		f := parseFrame(header)
		if _, err := io.CopyN(io.Discard, w.conn, int64(f.length)); err != nil || f.length > frameBytesMax {
			return kept
		}
		switch {
		case f.kind == frameData && f.stream != 2:
			kept++
		case f.kind == frameHeaders && f.stream%2 == 1 && w.conn.calls[f.stream] == nil:
			if c, err := w.conn.Begin(context.Background(), &tap.Info{}, Class(f.stream/2%3), nil); err == nil {
				w.calls = append(w.calls, c)
				continue
			}
		}
		if f.kind == frameHeaders {
			w.conn.Write(frameOf(frameReset, 0, f.stream, make([]byte, 4)))
		}
	}
}

func (w *wire) held() int64 {
	return w.meter.Budget.Held() + w.meter.Budget.Allocated() + w.meter.Streams.Held() + w.meter.Budget.Backlog()
}

// TestEveryEndReleases: a call holds nothing once its stream has ended, in whatever way, and its handler has returned.
func TestEveryEndReleases(t *testing.T) {
	for name, end := range map[string]func(w *wire){
		"the client resets": func(w *wire) { w.deliver(frameOf(frameReset, 0, 1, make([]byte, 4))) },
		"the server resets": func(w *wire) { w.conn.Write(frameOf(frameReset, 0, 1, make([]byte, 4))) },
		"trailers, a byte at a time": func(w *wire) {
			for _, b := range frameOf(frameHeaders, flagEndStream, 1, make([]byte, 20)) {
				w.conn.Write([]byte{b})
			}
		},
		"the connection ends": func(w *wire) { w.conn.Close() },
	} {
		for _, serving := range []bool{false, true} {
			w := newWire(64 << 20)
			w.deliver(frameOf(frameHeaders, flagEndHeaders, 1, nil))
			w.deliver(frameOf(frameData, 0, 1, append(prefixOf(1<<20), make([]byte, 16000)...)))
			call := w.calls[0]
			call.serving = serving
			if err := call.queue(1 << 20); err != nil || w.held() < 1<<20+16000 {
				t.Fatalf("%s: %d bytes are held, %v", name, w.held(), err)
			}
			if end(w); serving {
				if w.held() == 0 {
					t.Errorf("%s: nothing is held while the handler runs", name)
				}
				call.Leave()
			}
			if w.held() != 0 {
				t.Errorf("%s, with a handler: %v. %d bytes are held", name, serving, w.held())
			}
		}
	}
}

// TestWaitingRequestsAreBounded: frames of requests that wait take half of the budget, and further ones are dropped.
func TestWaitingRequestsAreBounded(t *testing.T) {
	const capacity, calls = 1 << 20, 100
	w, kept := newWire(capacity), 0
	for i := range uint32(calls) {
		w.deliver(frameOf(frameHeaders, flagEndHeaders, 6*i+1, nil))
		kept += w.deliver(frameOf(frameData, 0, 6*i+1, append(prefixOf(100_000), make([]byte, 16000)...)))
	}
	if kept == 0 || kept*16000 > capacity/2 {
		t.Errorf("%d frames of %d are kept", kept, calls)
	}
	if err := w.calls[calls-1].admit(); !budget.Temporary(err) {
		t.Errorf("a call whose frame was dropped: %v", err)
	}
}

// TestStalledConnection: a connection is evicted after a whole period in which a large request has not moved.
func TestStalledConnection(t *testing.T) {
	w := newWire(64 << 20)
	w.deliver(frameOf(frameHeaders, flagEndHeaders, 1, nil))
	w.deliver(frameOf(frameData, 0, 1, prefixOf(1<<20)))
	if err := w.calls[0].admit(); err != nil || w.held() < RequestCopies<<20 {
		t.Fatalf("%d bytes are held, %v", w.held(), err)
	}
	send := func(frames int) {
		for range frames {
			w.deliver(frameOf(frameData, 0, 1, make([]byte, 8<<10)))
		}
	}
	for range 3 {
		if w.conn.EvictIfStalled(); w.evicted {
			t.Fatal("a slow client was evicted")
		}
		send(5)
	}
	w.conn.EvictIfStalled()
	send(1)
	if w.conn.EvictIfStalled(); !w.evicted {
		t.Error("a client that would take minutes for its request is not evicted")
	}
}

// TestControlFramesAreCharged: those that arrive while a write blocks hold memory until it has ended.
func TestControlFramesAreCharged(t *testing.T) {
	const capacity, settings = 1 << 20, 4
	w, frames := newWire(capacity), bytes.Repeat(frameOf(settings, 0, 0, nil), 1000)
	if w.deliver(frames); w.held() != 0 {
		t.Errorf("%d bytes are held for a client that reads", w.held())
	}
	w.conn.writing.Store(true)
	if w.deliver(frames); w.held() != 1000*controlFrameBytes {
		t.Errorf("%d bytes are held while a write blocks", w.held())
	}
	if w.conn.Write(nil); w.held() != 0 {
		t.Errorf("%d bytes are held after the write", w.held())
	}
	w.conn.writing.Store(true)
	w.Buffer.Write(bytes.Repeat(frames, 10))
	if _, err := io.Copy(io.Discard, struct{ io.Reader }{w.conn}); err == nil || w.held() > capacity {
		t.Errorf("a flood: %d bytes are held, %v", w.held(), err)
	}
}

// FuzzFrames: no bytes in either direction make a connection panic, exceed the budget, or keep a part of it.
func FuzzFrames(f *testing.F) {
	open := frameOf(frameHeaders, flagEndHeaders, 1, nil)
	for _, then := range [][]byte{
		frameOf(frameData, flagEndStream, 1, append(prefixOf(2), 1, 2)),
		frameOf(frameData, flagPadded, 1, append(append([]byte{3}, prefixOf(1<<31)...), 0, 0, 0)),
		frameOf(frameData, flagPadded, 1, []byte{200}),
		frameOf(frameData, 0, 1, make([]byte, 5000)),
		append(frameOf(frameHeaders, 0, 3, nil), frameOf(frameContinuation, 0, 3, make([]byte, 100))...),
	} {
		f.Add(append(open[:len(open):len(open)], then...), frameOf(frameData, 0, 1, prefixOf(0)))
	}
	f.Fuzz(func(t *testing.T, in, out []byte) {
		const capacity = 64 << 20
		w := newWire(capacity)
		w.deliver(in)
		if held := w.meter.Budget.Held(); held > capacity+capacity/4 {
			t.Errorf("%d bytes are held", held)
		}
		w.conn.Write(out)
		if w.conn.Close(); w.held() != 0 {
			t.Errorf("%d bytes are held after Close", w.held())
		}
	})
}

// TestRejectedCallsDoNotQueue: grpc-go queues thousands of rejections for a client that does not read, and each can
// quote a header.
func TestRejectedCallsDoNotQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWire(64 << 20)
		read := func(stream uint32) error {
			w.Buffer.Write(frameOf(frameHeaders, flagEndHeaders, stream, nil))
			_, err := io.ReadFull(w.conn, make([]byte, frameHeaderBytes))
			return err
		}
		read(1)
		go func() {
			time.Sleep(time.Second)
			w.conn.Write(frameOf(frameHeaders, flagEndStream|flagEndHeaders, 1, nil))
		}()
		start := time.Now()
		if err := read(3); err != nil || time.Since(start) != time.Second {
			t.Errorf("the next call started after %v: %v", time.Since(start), err)
		}
		if time.Sleep(time.Second); read(5) == nil || w.evicted {
			t.Error("a client that reads no rejection is not disconnected")
		}
		if w.conn.Write(frameOf(frameHeaders, flagEndStream, 3, nil)); !w.evicted {
			t.Error("a connection with the buffer of a large rejection is not closed")
		}
	})
}

// TestNoWaitAfterGoAway: a draining server ignores new calls, and must keep reading for the others.
func TestNoWaitAfterGoAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWire(64 << 20)
		w.conn.Write(frameOf(frameGoAway, 0, 0, make([]byte, 8)))
		w.Buffer.Write(frameOf(frameHeaders, flagEndHeaders, 1, nil))
		w.Buffer.Write(frameOf(frameHeaders, flagEndHeaders, 3, nil))
		if _, err := io.ReadFull(w.conn, make([]byte, 2*frameHeaderBytes)); err != nil {
			t.Error(err)
		}
	})
}

// TestReservedHeadersAreCharged: grpc-encoding is not in the metadata, but grpc-go keeps it, and an error quotes it.
func TestReservedHeadersAreCharged(t *testing.T) {
	w, part := newWire(64<<20), make([]byte, frameBytesMax)
	w.deliver(frameOf(frameHeaders, flagEndHeaders, 1, part))
	if w.held() < 7*frameBytesMax {
		t.Errorf("%d bytes are held", w.held())
	}
}

// TestSmallRequestOnBusyStream: it is admitted although unsent responses have the allowance, and the budget is used up.
func TestSmallRequestOnBusyStream(t *testing.T) {
	w := newWire(64 << 20)
	w.meter.ClientStreams = map[string]bool{"": true}
	w.deliver(frameOf(frameHeaders, flagEndHeaders, 3, nil))
	if err := w.calls[0].queue(2 << 20); err != nil {
		t.Fatal(err)
	}
	w.meter.Budget.SetCapacity(1)
	request, before := frameOf(frameData, 0, 3, append(prefixOf(200), make([]byte, 200)...)), w.held()
	w.deliver(request)
	if err := w.calls[0].admit(); err != nil {
		t.Error(err)
	}
	w.deliver(bytes.Repeat(request, 1000))
	if more := w.held() - before; more > allowanceBytes {
		t.Errorf("requests hold %d bytes beyond the budget", more)
	}
}
