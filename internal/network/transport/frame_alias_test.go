package transport

import (
	"runtime"
	"testing"
	"weak"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// TestSmallEntryKeepsNoOtherPacket: an idle group caches its entry for long after a busy group has dropped its own.
func TestSmallEntryKeepsNoOtherPacket(t *testing.T) {
	packet := func(group raft.GroupID, size int) wire.Packet {
		entries := []raft.Entry{{Index: 1, Term: 1, Data: make([]byte, size)}}
		return wire.Packet{Group: group, Message: raft.AppendEntries{Term: 1, LeaderID: 1, Entries: entries}}
	}
	dataOf := func(p wire.Packet) []byte { return p.Message.(raft.AppendEntries).Entries[0].Data }
	for _, owned := range []bool{false, true} {
		packets, err := decodeFrame(nil, frameOf(packet(1, 1), packet(2, 8<<10)), owned)
		if err != nil || len(packets) != 2 {
			t.Fatal(len(packets), err)
		}
		small, large := dataOf(packets[0]), weak.Make(&dataOf(packets[1])[0])
		clear(packets)
		runtime.GC()
		if large.Value() != nil {
			t.Errorf("an entry of %d byte keeps the next packet alive (owned: %t)", len(small), owned)
		}
		runtime.KeepAlive(small)
	}
}
