package host

import (
	"testing"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

type sendCounter struct {
	Transport
	packets int
}

func (c *sendCounter) Send(raft.NodeID, wire.Packet) { c.packets++ }

// TestWorkersSendNothingAfterFailure: the WAL can fail in the middle of a step of the receiver or the sender.
func TestWorkersSendNothingAfterFailure(t *testing.T) {
	for failure, want := range map[error]int{nil: 2, ErrFailed: 0} {
		sent := &sendCounter{}
		h := &Host{transport: sent, err: failure}
		receiverLink{h}.Send(2, wire.Packet{})
		senderLink{h}.Send(2, wire.Packet{})
		expect(t, "packets", sent.packets, want)
	}
}
