package admit

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
)

// TestUnsendableResponses: the size of the message decides, and not the memory that it takes.
func TestUnsendableResponses(t *testing.T) {
	clients := NewTracker(ClientLimits{}, nil, nil)
	s := &Reserver{Budget: &Budget{Clients: clients}, Clients: clients}
	s.Budget.SetCapacity(1 << 40)
	for encoded, want := range map[int64]error{responseBytesMax: nil, responseBytesMax + 1: errUnsendable} {
		if _, err := s.ReserveBytes(t.Context(), 10<<30, encoded); err != want {
			t.Errorf("a response of %d bytes: %v", encoded, err)
		}
		if _, err := s.ReserveList(t.Context(), 0, grpcmem.Layout{Bytes: 10 << 30, Used: encoded}); err != want {
			t.Errorf("a list of %d bytes: %v", encoded, err)
		}
	}
}
