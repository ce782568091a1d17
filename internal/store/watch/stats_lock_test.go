package watch

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestStatsTakeNoLock: Advance holds the hub's lock while it reads previous values from a disk that may be stalled.
func TestStatsTakeNoLock(t *testing.T) {
	h := NewHub(kv.New())
	h.mu.Lock()
	defer h.mu.Unlock()
	h.Stats()
}
