//go:build unix

package transport

import (
	"bytes"
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/raft"
)

// TestFlushToAPeerThatDoesNotRead: Flush does not block when the socket is full, and what the socket did not take
// arrives whole and in order.
func TestFlushToAPeerThatDoesNotRead(t *testing.T) {
	for name, secure := range map[string]*TLS{"clear": nil, "TLS": secured(t, testcerts.NewCA(t))} {
		t.Run(name, func(t *testing.T) {
			a, b := secure2(t, secure, secure)
			a.waitConnected(t, 2)
			sender, out := a.Transport, &(*a.peers.Load())[2].lanes[0].out
			packet, sent := entries(1, directBytesMax/3), 0
			// The handler of b blocks after a few packets. Once the socket is full, packets stay in the outbox.
			for held := 0; held < 4*directBytesMax; _, held = out.counts() {
				if sent++; sent > 2000 {
					t.Fatal("the socket takes everything, or the backlog has no bound")
				}
				packet.Group = raft.GroupID(sent)
				sender.Queue(2, packet)
				sender.Flush(2, false)
			}
			for n := range sent {
				if got := b.next(t).packet.Group; got != raft.GroupID(n+1) {
					t.Fatalf("packet %d arrives as number %d", got, n+1)
				}
			}
		})
	}
}

// customNetwork is an application's Network. It returns its TCP connections as they are, or in a type of its own.
type customNetwork struct {
	net.ListenConfig
	wraps bool
}

func (n *customNetwork) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err == nil && n.wraps {
		conn = struct{ *net.TCPConn }{conn.(*net.TCPConn)}
	}
	return conn, err
}

// TestDirectWritesOnACustomNetwork: a wrapper may encrypt or count the bytes, so its Write must not be bypassed.
func TestDirectWritesOnACustomNetwork(t *testing.T) {
	l := newFakePeer(t)
	for _, wraps := range []bool{false, true} {
		conn, err := adaptNetwork(&customNetwork{wraps: wraps}).dial(t.Context(), l.address())
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
		if _, isDirect := conn.(nonblockingWriter); isDirect == wraps {
			t.Errorf("a connection of type %T is written directly: %v", conn, isDirect)
		}
	}
}

// TestBacklog: the bytes that a full socket did not take come before those of the next blocking Write.
func TestBacklog(t *testing.T) {
	l := newFakePeer(t)
	dialled, err := tcp().dial(t.Context(), l.address())
	if err != nil {
		t.Fatal(err)
	}
	defer dialled.Close()
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	conn, want := dialled.(*noWaitConn), []byte(nil)
	conn.setNoWait(true)
	for i, after := 0, 0; after < 2; i++ {
		chunk := bytes.Repeat([]byte{byte(i)}, 100_003)
		if _, err := conn.Write(chunk); err != nil {
			t.Fatal(err)
		}
		if want = append(want, chunk...); conn.hasBacklog() {
			after++
		}
	}
	conn.setNoWait(false)
	go func() {
		conn.Write([]byte("end"))
		conn.CloseWrite()
	}()
	if got, err := io.ReadAll(accepted); err != nil || !bytes.Equal(got, append(want, "end"...)) {
		t.Errorf("%d bytes arrive of %d, or others: %v", len(got), len(want)+3, err)
	}
}

// TestFlushWhileTLSWrites: crypto/tls also writes from Read, to send an alert or a key update. If that write blocks,
// flush must not wait for it.
func TestFlushWhileTLSWrites(t *testing.T) {
	near, far := net.Pipe()
	defer far.Close()
	conn, o := &noWaitConn{Conn: near}, &outbox{}
	go conn.Write([]byte("alert"))
	if _, err := far.Read(make([]byte, 1)); err != nil { // the rest of the write blocks
		t.Fatal(err)
	}
	o.init(1<<20, 1<<20)
	o.attach(conn)
	o.direct.setIdle(true)
	o.queue(numbered(1))
	flushed := make(chan struct{})
	go func() {
		o.flush(false)
		close(flushed)
	}()
	eventually(t, "flush returns", func() bool {
		select {
		case <-flushed:
			return true
		default:
			return false
		}
	})
}

// unboundedSocket accepts every write.
type unboundedSocket struct{ net.Conn }

func (unboundedSocket) Write(b []byte) (int, error) { return len(b), nil }
func (unboundedSocket) setNoWait(on bool) bool      { return on }
func (unboundedSocket) hasBacklog() bool            { return false }

// flushing returns an outbox whose writer is idle, and a function that counts its writes. It needs a synctest bubble.
func flushing(t *testing.T) (o *outbox, writes func() uint64) {
	o = &outbox{}
	o.init(1<<20, 1<<20)
	o.attach(unboundedSocket{})
	go func() {
		for batch, ok := o.take(nil); ok; batch, ok = o.take(batch) {
		}
	}()
	t.Cleanup(func() { o.abort(errMoved) })
	synctest.Wait()
	return o, func() uint64 {
		synctest.Wait()
		c, _ := o.counts()
		return c.writes
	}
}

func TestCork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, writes := flushing(t)
		send := func(mayWait bool) (atOnce bool) {
			before := writes()
			o.queue(numbered(1))
			o.flush(mayWait)
			return writes() > before
		}
		for range 10 {
			if send(true) || !send(false) {
				t.Fatal("a packet that may wait does not share a write with the next one")
			}
		}
		// No packet follows in time.
		const n = 1000
		before, late := writes(), 0
		for range n {
			if !send(true) {
				late++
			}
			time.Sleep(2 * corkTime)
		}
		if got := writes() - before; got != n || late == 0 || late > n/50 {
			t.Errorf("%d writes for %d packets, of which %d have waited in vain", got, n, late)
		}
	})
}

// TestBuffersShrink: after a burst, small packets do not keep its buffers alive.
func TestBuffersShrink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, _ := flushing(t)
		for range 2 {
			o.put(entries(1, 500<<10))
			synctest.Wait()
		}
		for range idleWrites {
			o.queue(numbered(1))
			o.flush(false)
		}
		if n := cap(o.buf) + cap(o.spare); n > 4*keepIdleBytes {
			t.Errorf("the outbox keeps %d bytes", n)
		}
	})
}
