package budget

import (
	"context"
	"testing"

	"github.com/balsa-raft/balsa/internal/budget/fair"
)

// TestLargeUploadLeavesRoom: its ticket is held for as long as its client takes, and must not stop the other clients.
func TestLargeUploadLeavesRoom(t *testing.T) {
	b := &Budget{}
	b.SetCapacity(24 << 20)
	noWait, cancel := context.WithCancel(t.Context())
	cancel()
	var slow, other fair.Ledger
	upload, err := b.Admit(noWait, &slow, 15<<20)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.Admit(noWait, &slow, 15<<20); err == nil {
		t.Error("a second large write of the same client does not wait")
	}
	small, err := b.Admit(noWait, &other, 400<<10)
	if err != nil {
		t.Errorf("another client's write waits: %v", err)
	}
	upload.Release()
	if small.Release(); !b.admission.tickets.IsIdle() {
		t.Error("a ticket is still held")
	}
}
