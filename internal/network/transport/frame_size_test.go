package transport

import (
	"bytes"
	"io"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// TestBurstArrivesPacketByPacket: the start of a burst is delivered while its end is still on the link. Otherwise the
// receiver's acknowledgements would not show the link's rate.
func TestBurstArrivesPacketByPacket(t *testing.T) {
	const packets, packetBytes = 8, 12 << 10
	var o outbox
	o.init(1<<20, 1<<20)
	for range packets {
		entries := []raft.Entry{{Term: 1, Index: 1, Type: raft.EntryCommand, Data: make([]byte, packetBytes)}}
		o.queue(wire.Packet{Group: 1, Message: raft.AppendEntries{Term: 1, LeaderID: 1, Entries: entries}})
	}
	burst, _ := o.take(nil)
	seal(burst)
	start := io.LimitReader(bytes.NewReader(burst), packetBytes*3/2)
	if got, err := newFrameReader(start, 1<<20).next(); len(got) != 1 {
		t.Errorf("got %d packets from the start of the burst, want 1: %v", len(got), err)
	}
}
