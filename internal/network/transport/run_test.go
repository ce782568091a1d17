package transport

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

func TestPauseDoublesAndIsCutShort(t *testing.T) {
	w := newBackoff()
	early, stop := make(chan struct{}, 1), make(chan struct{})
	for _, want := range []time.Duration{20, 40, 80} {
		if w.next != want*time.Millisecond {
			t.Errorf("pause of %v, want %d ms", w.next, want)
		}
		w.wait(stop, early)
	}
	w.next = time.Hour
	early <- struct{}{}
	if !w.wait(stop, early) || w.next != backoffMin {
		t.Errorf("after a hint the next pause is %v", w.next)
	}
	w.next = time.Hour
	close(stop)
	if w.wait(stop, early) || w.next != backoffMax {
		t.Errorf("not stopped, or the pause grew beyond its bound to %v", w.next)
	}
}

// Two members whose connections break right after the handshake must not redial in a tight loop.
func TestConnectionsThatBreakAtOnce(t *testing.T) {
	t.Parallel()
	l := newFakePeer(t)
	m := start1(t, 1, func(c *Config) { c.Peers = map[raft.NodeID]string{2: l.address()} })
	start := time.Now()
	for range 6 {
		f, _ := l.acceptHello()
		f.accept()
		m.waitConnected(t, 2)
		f.Close()
		m.waitUnreachable(t, 2)
		dialAs(t, m, wire.Hello{ClusterID: cluster, From: 2, To: 1}).mustAccept()
	}
	// 20, 40, 80, 160 ms and so on; the first hello skips one delay.
	if took := time.Since(start); took < 140*time.Millisecond {
		t.Errorf("six connections in %v", took)
	}
}

// A connection that was replaced while it waited must not deliver packets, nor block the next one.
func TestReplacedWhileWaiting(t *testing.T) {
	m := start1(t, 1, func(c *Config) { c.Peers = map[raft.NodeID]string{2: "127.0.0.1:1"} })
	l := &(*m.peers.Load())[2].lanes[wire.Main]
	for range 50 { // a select with two ready cases takes either
		in := newInbound(dialRaw(t, m), 0, time.Second, new(atomic.Uint64))
		in.close()
		if l.accept(in) {
			t.Fatal("accepted after it was closed")
		}
		if len(l.receiving) != 0 {
			t.Fatal("the receive lock was not released")
		}
		if l.in != nil {
			t.Fatal("a connection that has ended counts as one")
		}
	}
}
