package transport

import (
	"fmt"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// TestTrack: each packet is reported when it is queued, and again when the connection starts to write it, before it
// arrives. Packets that are dropped with a connection are never reported as written.
func TestTrack(t *testing.T) {
	var mu sync.Mutex
	var events []string
	record := func(what string, to raft.NodeID, p wire.Packet) {
		mu.Lock()
		defer mu.Unlock()
		events = append(events, fmt.Sprintf("%s %d to n%d", what, p.Message.(raft.ReadIndex).Seq, to))
	}
	seen := func() []string {
		mu.Lock()
		defer mu.Unlock()
		return events
	}
	ms := startAll(t, 2, func(c *Config) {
		if c.ID == 1 {
			c.Track = func(to raft.NodeID, p wire.Packet) func() {
				record("put", to, p)
				if p.Message.(raft.ReadIndex).Seq == 2 {
					return nil
				}
				return func() { record("sending", to, p) }
			}
		}
	})
	for i := range 3 {
		ms[0].Send(2, numbered(i+1))
		ms[1].next(t)
	}
	want := "[put 1 to n2 sending 1 to n2 put 2 to n2 put 3 to n2 sending 3 to n2]"
	if got := fmt.Sprint(seen()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}

	var o outbox
	o.init(1<<20, 1<<20)
	o.track = func(wire.Packet) func() { return func() {} }
	o.put(numbered(1))
	o.abort(errClosedByPeer)
	o.reset()
	o.put(numbered(2))
	if _, ok := o.take(nil); !ok || len(o.writing) != 1 {
		t.Errorf("%d packets are about to be written, one was put since the connection broke", len(o.writing))
	}
}
