package transport

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Races between two steps of a connection.

// The transport closes after a peer's hello, but before its connection is registered. The connection must still be
// closed, or Close would block for as long as the peer lives.
func TestClosedBetweenHelloAndAcceptance(t *testing.T) {
	n := tcp()
	n.dial = func(context.Context, string) (net.Conn, error) { return nil, errors.New("unreachable") }
	m, err := tryStart(t, 1, func(c *Config) { c.Peers = map[raft.NodeID]string{2: "n2:1"} }, n)
	if err != nil {
		t.Fatal(err)
	}
	l := &(*m.peers.Load())[2].lanes[wire.Main]
	in := newInbound(dialRaw(t, m), 0, time.Second, new(atomic.Uint64))
	m.Close()
	if l.accept(in) {
		t.Error("accepted by a transport that is closed")
	}
	if _, err := in.conn.Write([]byte{0}); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the connection is open: %v", err)
	}
}

// A packet is queued for an on-demand connection just as that reaches its idle timeout.
func TestPutAsAnIdleConnectionEnds(t *testing.T) {
	synctest.Test(t, putAsAnIdleConnectionEnds) // a lost packet shows up as a deadlock in the bubble
}

func putAsAnIdleConnectionEnds(t *testing.T) {
	var o outbox
	o.init(1<<20, 1000)
	o.configure(1<<20, true)
	o.wantPing()
	if _, ok := o.take(nil); !ok {
		t.Fatal("no ping")
	}
	o.put(numbered(1))
	if o.abortIfIdle(1) {
		t.Error("idle with a packet that waits")
	}
	expectTaken := func(n int) {
		t.Helper()
		if b, ok := o.take(nil); !ok || len(b) != len(frameOf(numbered(n))) {
			t.Errorf("took %x, %v", b, ok)
		}
	}
	expectTaken(1)

	o.wantPing()
	o.take(nil)
	if !o.abortIfIdle(1) {
		t.Fatal("the connection stays with nothing to send")
	}
	o.put(numbered(2)) // for the next connection
	if err := o.reset(); err != errIdle {
		t.Errorf("the connection has ended for %v", err)
	}
	expectTaken(2)
}

// When an unreachable peer's address changes, the new one is dialed at once, without waiting for the backoff.
func TestMovedDuringAPause(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		m := n.start1(t, 1, "n1", map[raft.NodeID]string{2: "old"})
		time.Sleep(5*time.Second + backoffMax/2) // between two attempts
		synctest.Wait()
		m.SetPeer(2, "new")
		synctest.Wait()
		n.mu.Lock()
		defer n.mu.Unlock()
		if !n.tried["new"] {
			t.Error("the new address is not dialled at once")
		}
	})
}
