package grpcmem

import (
	"bytes"
	"slices"
	"testing"
)

// expectWrite checks what the client gets when grpc-go writes b.
func (w *wire) expectWrite(t *testing.T, b []byte, want ...[]byte) {
	t.Helper()
	w.written = nil
	if n, err := w.conn.Write(b); n != len(b) || err != nil || !bytes.Equal(w.written, slices.Concat(want...)) {
		t.Errorf("wrote %d of %d bytes, %v:\n got %x\nwant %x", n, len(b), err, w.written, slices.Concat(want...))
	}
}

// TestWindowFollowsTheBacklog: the frames that say so never split another frame, or a header block.
func TestWindowFollowsTheBacklog(t *testing.T) {
	const calls, ping = 200, 6
	w, other := newWire(64<<20), frameOf(ping, 0, 0, make([]byte, 8))
	w.deliver(frameOf(frameSettings, 0, 0, nil))
	headers, rest := frameOf(frameHeaders, 0, 1, []byte{1}), frameOf(frameContinuation, flagEndHeaders, 1, []byte{2})
	w.expectWrite(t, headers, headers)
	for i := range uint32(calls) {
		w.deliver(frameOf(frameHeaders, flagEndHeaders, 6*i+1, nil))
		w.deliver(frameOf(frameData, 0, 6*i+1, prefixOf(50_000)))
	}
	w.expectWrite(t, rest[:4], rest[:4])
	w.expectWrite(t, slices.Concat(rest[4:], other), rest[4:], appendStreamWindow(nil, narrowWindowBytes), other)

	if err := w.calls[0].admit(); err != nil {
		t.Fatal(err)
	}
	w.calls[0].ticket.Release()
	increment := prefixOf(StreamWindowBytes - narrowWindowBytes)[1:]
	w.expectWrite(t, other, frameOf(frameWindowUpdate, 0, 1, increment), other)

	for i := range uint32(calls) {
		w.deliver(frameOf(frameReset, 0, 6*i+1, make([]byte, 4)))
	}
	w.expectWrite(t, other, appendStreamWindow(nil, StreamWindowBytes), other)
	if w.conn.Close(); w.meter.wideConns.Load() != 0 || w.held() != 0 {
		t.Errorf("%d connections are wide, and %d bytes are held", w.meter.wideConns.Load(), w.held())
	}
}

// TestFewConnectionsAreWide: what they have in flight must fit into the backlog.
func TestFewConnectionsAreWide(t *testing.T) {
	w := newWire(64 << 20)
	w.meter.wideConns.Store(4)
	w.deliver(frameOf(frameSettings, 0, 0, nil))
	w.expectWrite(t, nil, appendStreamWindow(nil, narrowWindowBytes))
}
