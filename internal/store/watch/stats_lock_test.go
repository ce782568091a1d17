package watch

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
)

// TestStatsTakeNoLock: Advance holds the hub's lock while it reads previous values from a disk that may be stalled.
func TestStatsTakeNoLock(t *testing.T) {
	h := NewHub(teststore.New(t))
	h.mu.Lock()
	defer h.mu.Unlock()
	h.Stats()
}
