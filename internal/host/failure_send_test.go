package host

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

type sendCounter struct {
	Transport
	packets int
}

func (c *sendCounter) Queue(to raft.NodeID, packet wire.Packet) { c.Send(to, packet) }

func (c *sendCounter) Send(raft.NodeID, wire.Packet) { c.packets++ }

// TestNothingIsSentAfterFailure: the WAL can fail in the middle of another part's step, or while that has inputs.
func TestNothingIsSentAfterFailure(t *testing.T) {
	for failure, want := range map[error]int{nil: 3, ErrFailed: 0} {
		sent := &sendCounter{}
		h := &Host{transport: sent}
		h.err.Store(&failure)
		receiverLink{h}.Send(2, wire.Packet{})
		senderLink{h}.Send(2, wire.Packet{})
		(&Shard{host: h}).sendPacket(2, wire.Packet{})
		expect(t, "packets", sent.packets, want)
	}
}
